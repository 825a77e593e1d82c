package ecs

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// blueGreenDeployment loses no request while traffic moves to a new revision, or back.
func blueGreenDeployment(u *user) {
	t, elb, image := u.t, elbv2.New(u.node.Session()), u.push()
	host, group := u.loadBalancer(elb)
	alternate := u.targetGroup(elb, "alternate")
	production, test := u.blueGreenRules(elb, group)
	u.role("shift", "ecs.amazonaws.com")
	role, err := u.iam.GetRole(&iam.GetRoleInput{RoleName: new("shift")})
	require.NoError(t, err)
	u.do("ecs CreateCluster", ``)
	u.do("logs CreateLogGroup", `"logGroupName":"web"`)
	u.do("ecs RegisterTaskDefinition", "%s", webDefinition(image, "blue"))
	u.do("ecs RegisterTaskDefinition", "%s", webDefinition(image, "green"))
	create := func() reply {
		return u.try("ecs CreateService", `"serviceName":"web","taskDefinition":"web:1","desiredCount":1,
			"healthCheckGracePeriodSeconds":60,
			"deploymentConfiguration":{"strategy":"BLUE_GREEN","bakeTimeInMinutes":0},
			"networkConfiguration":{"awsvpcConfiguration":{"subnets":[%q,%q]}},
			"loadBalancers":[{"targetGroupArn":%q,"containerName":"web","containerPort":80,"advancedConfiguration":{
				"alternateTargetGroupArn":%q,"productionListenerRule":%q,"testListenerRule":%q,"roleArn":%q}}]`,
			*u.subnets[0], *u.subnets[1], *group, *alternate, *production, *test, *role.Role.Arn)
	}
	require.Contains(t, create().get("message"), "has the proper permissions")
	u.ok(u.iam.AttachRolePolicy(&iam.AttachRolePolicyInput{
		RoleName:  new("shift"),
		PolicyArn: new("arn:aws:iam::aws:policy/AmazonECSInfrastructureRolePolicyForLoadBalancers"),
	}))
	require.Nil(t, create()["__type"])
	u.awaitRollout()
	url := u.awaitPage(host, "blue")

	answers := map[string]int{}
	ctx, stop := context.WithCancel(t.Context())
	var requests sync.WaitGroup
	requests.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			answers[pageAt(url)]++
		}
	})
	u.do("ecs UpdateService", `"service":"web","taskDefinition":"web:2"`)
	machinelab.Await(t, func() (bool, string) { return pageAt(url+"index.html") == "green", "no test traffic" })
	u.awaitRollout()
	assert.Equal(t, "green", pageAt(url))
	if testkit.IncludeFull(t, "Rollback") {
		u.rollBackDuringBake(url)
	}
	stop()
	requests.Wait()
	t.Log(answers)
	assert.Equal(t, []string{"blue", "green"}, slices.Sorted(maps.Keys(answers)))

	u.do("ecs DeleteService", `"service":"web","force":true`)
	u.await("services[0].status", "INACTIVE", "ecs DescribeServices", `"services":["web"]`)
}

func (u *user) rollBackDuringBake(url string) {
	u.do("ecs UpdateService",
		`"service":"web","taskDefinition":"web:1","deploymentConfiguration":{"bakeTimeInMinutes":60}`)
	arn := u.do("ecs ListServiceDeployments", `"service":"web"`).get("serviceDeployments[0].serviceDeploymentArn")
	await := func(member, want string) {
		u.await("serviceDeployments[0]."+member, want,
			"ecs DescribeServiceDeployments", `"serviceDeploymentArns":[%q]`, arn)
	}
	await("lifecycleStage", "BAKE_TIME")
	machinelab.Await(u.t, func() (bool, string) { return pageAt(url) == "blue", "traffic has not moved" })
	u.do("ecs StopServiceDeployment", `"serviceDeploymentArn":%q`, arn)
	await("status", "ROLLBACK_SUCCESSFUL")
	assert.Equal(u.t, "green", pageAt(url))
}

// blueGreenRules returns the default rule of the account's listener, and a new rule for the path /index.html.
func (u *user) blueGreenRules(elb *elbv2.ELBV2, group *string) (production, test *string) {
	balancers, err := elb.DescribeLoadBalancers(nil)
	require.NoError(u.t, err)
	balancer := balancers.LoadBalancers[0].LoadBalancerArn
	listeners, err := elb.DescribeListeners(&elbv2.DescribeListenersInput{LoadBalancerArn: balancer})
	require.NoError(u.t, err)
	listener := listeners.Listeners[0].ListenerArn
	u.ok(elb.CreateRule(&elbv2.CreateRuleInput{
		ListenerArn: listener,
		Priority:    new(int64(1)),
		Conditions:  []*elbv2.RuleCondition{{Field: new("path-pattern"), Values: []*string{new("/index.html")}}},
		Actions:     []*elbv2.Action{{Type: new("forward"), TargetGroupArn: group}},
	}))
	rules, err := elb.DescribeRules(&elbv2.DescribeRulesInput{ListenerArn: listener})
	require.NoError(u.t, err)
	return rules.Rules[1].RuleArn, rules.Rules[0].RuleArn
}
