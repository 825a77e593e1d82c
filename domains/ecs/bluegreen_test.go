package ecs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	elb "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
)

const (
	productionRule = "arn:aws:elasticloadbalancing:r:1:listener-rule/app/web/1/2/production"
	testRule       = "arn:aws:elasticloadbalancing:r:1:listener-rule/app/web/1/2/test"

	withTwoGroups = `"loadBalancers":[{"targetGroupArn":"group","containerName":"app","containerPort":80,
		"advancedConfiguration":{"alternateTargetGroupArn":"alternate","roleArn":"arn:aws:iam::` + tenant + `:role/lb",
		"productionListenerRule":"` + productionRule + `","testListenerRule":"` + testRule + `"}}]`
)

// balancer has a production and a test rule. It fails the test if production traffic goes to a target group without
// a healthy target.
type balancer struct {
	rig    *rig
	denied atomic.Bool
	sticky bool

	mu    sync.Mutex
	rules map[string][]elb.TargetGroupTuple
	// history has the production weights after each change.
	history []string
	// listed has the production rule's groups and weights after each change.
	listed []string
	// pinned are the groups that have had production traffic, and have stayed in the rule since.
	pinned map[string]bool
}

// serveBlueGreen creates the service "web" with two tasks, behind a balancer.
func (r *rig) serveBlueGreen(configuration string) *balancer {
	only := func(group string) []elb.TargetGroupTuple {
		return []elb.TargetGroupTuple{{TargetGroupArn: &group, Weight: new(int32(1))}}
	}
	b := &balancer{rig: r}
	b.rules = map[string][]elb.TargetGroupTuple{productionRule: only("group"), testRule: only("alternate")}
	r.calls.Operations = []aws.Operation{
		aws.NewOperation(elb.Service, elb.OpDescribeRules, false, nil, b.describe),
		aws.NewOperation(elb.Service, elb.OpModifyRule, true, nil, b.modify),
	}
	r.serve(2, withTwoGroups, `"deploymentConfiguration":{`+configuration+`}`)
	r.start(func(ctx context.Context) error {
		for ; ctx.Err() == nil; <-time.After(time.Second) {
			b.checkServed()
		}
		return nil
	})
	return b
}

func (b *balancer) describe(_ context.Context, _ *aws.Call,
	in *elb.DescribeRulesInput) (*elb.DescribeRulesOutput, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	forward := &elb.ForwardActionConfig{
		TargetGroups:                b.rules[in.RuleArns[0]],
		TargetGroupStickinessConfig: &elb.TargetGroupStickinessConfig{Enabled: new(b.sticky)},
	}
	rule := elb.Rule{RuleArn: &in.RuleArns[0], Actions: []elb.Action{{ForwardConfig: forward}}}
	return &elb.DescribeRulesOutput{Rules: []elb.Rule{rule}}, nil
}

func (b *balancer) modify(_ context.Context, _ *aws.Call, in *elb.ModifyRuleInput) (*elb.ModifyRuleOutput, error) {
	if b.denied.Load() {
		return nil, aws.Errorf("AccessDenied", "not authorized to perform ModifyRule")
	}
	defer b.checkServed()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rules[*in.RuleArn] = in.Actions[0].ForwardConfig.TargetGroups
	if *in.RuleArn == productionRule {
		b.history = append(b.history, formatWeights(b.rules[productionRule]))
		pinned := map[string]bool{}
		var groups []string
		for _, g := range b.rules[productionRule] {
			pinned[*g.TargetGroupArn] = *g.Weight > 0 || b.pinned[*g.TargetGroupArn]
			groups = append(groups, fmt.Sprintf("%s=%d", *g.TargetGroupArn, *g.Weight))
		}
		b.pinned = pinned
		b.listed = append(b.listed, strings.Join(groups, " "))
	}
	return &elb.ModifyRuleOutput{}, nil
}

func formatWeights(groups []elb.TargetGroupTuple) string {
	weights := map[string]int32{}
	for _, g := range groups {
		weights[*g.TargetGroupArn] = *g.Weight
	}
	return fmt.Sprintf("%d:%d", weights["group"], weights["alternate"])
}

// weights returns a rule's weights as "<group>:<alternate>".
func (b *balancer) weights(rule string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return formatWeights(b.rules[rule])
}

// enableStickiness also clears the history.
func (b *balancer) enableStickiness() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sticky = true
	b.history = nil
	b.listed = nil
	b.pinned = nil
}

func (b *balancer) changes() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Compact(slices.Clone(b.history))
}

func (b *balancer) healthy(arn string) (n int) {
	group, _ := b.rig.group.TargetGroup(b.rig.t.Context(), tenant, arn)
	for _, health := range group.Targets {
		if health.State == elbv2api.Healthy {
			n++
		}
	}
	return n
}

func (b *balancer) checkServed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, g := range b.rules[productionRule] {
		if (*g.Weight > 0 || b.sticky && b.pinned[*g.TargetGroupArn]) && b.healthy(*g.TargetGroupArn) == 0 {
			b.rig.t.Errorf("production traffic goes to the empty group %s", *g.TargetGroupArn)
		}
	}
}

func (r *rig) latestDeploymentARN() string {
	return r.do("ListServiceDeployments", `"service":"web"`).get("serviceDeployments[0].serviceDeploymentArn")
}

func (r *rig) latestDeployment(expression string) string {
	described := r.do("DescribeServiceDeployments", `"serviceDeploymentArns":[%q]`, r.latestDeploymentARN())
	return described.get("serviceDeployments[0] | " + expression)
}

func (r *rig) awaitStage(stage string) {
	r.t.Helper()
	r.await(stage, r.latestDeployment, "lifecycleStage")
}

const (
	blueGreen       = `"strategy":"BLUE_GREEN","bakeTimeInMinutes":1`
	breakerRollback = `"deploymentCircuitBreaker":{"enable":true,"rollback":true}`
)

func TestBlueGreen_AlternatesTargetGroups(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		b := r.serveBlueGreen(blueGreen + `,"maximumPercent":150`)
		assert.Empty(t, b.changes(), "the first deployment uses the group that the rule serves")
		blue := r.tasks("RUNNING")

		r.update(`"taskDefinition":"better"`)
		r.awaitStage(stageTest)
		r.await("0:100", b.weights, testRule)
		assert.Equal(t, "100:0", b.weights(productionRule))
		assert.Equal(t, 2, b.healthy("alternate"))
		r.awaitStage(stageBake)
		assert.Equal(t, "[100 0]", r.latestDeployment(
			"[targetServiceRevision, sourceServiceRevisions[0]][].requestedProductionTrafficWeight"))
		r.pass(55 * time.Second)
		assert.Equal(t, 2, b.healthy("group"), "blue waits for the bake time")
		r.awaitSteady(2)
		assert.Equal(t, blue, r.tasks("STOPPED"))
		assert.Equal(t, "SUCCESSFUL", r.latestDeployment("status"))
		assert.Equal(t, "group", r.service("loadBalancers[0].targetGroupArn"))

		_, err := r.try("UpdateService",
			`"service":"web","deploymentConfiguration":{"strategy":"ROLLING"},`+withBalancer)
		assert.ErrorContains(t, err, "tasks are in the target group alternate")

		b.enableStickiness()
		r.update(`"taskDefinition":"good","deploymentConfiguration":{"bakeTimeInMinutes":0}`)
		r.awaitSteady(2)
		assert.Equal(t, []string{"0:100", "100:0"}, b.changes())
	})
}

func TestBlueGreen_Steps(t *testing.T) {
	for configuration, want := range map[string][]string{
		`"strategy":"LINEAR","linearConfiguration":{"stepPercent":40,"stepBakeTimeInMinutes":0}`: {
			"100:0", "60:40", "20:80", "0:100",
		},
		`"strategy":"CANARY","canaryConfiguration":{"canaryPercent":0.1,"canaryBakeTimeInMinutes":1}`: {
			"100:0", "999:1", "0:100",
		},
	} {
		onRig(t, 1, func(t *testing.T, r *rig) {
			b := r.serveBlueGreen(configuration + `,"bakeTimeInMinutes":0`)
			r.update(`"taskDefinition":"better"`)
			r.awaitSteady(2)
			assert.Equal(t, want, b.changes())
		})
	}
}

func TestBlueGreen_RollsBack(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		b := r.serveBlueGreen(blueGreen + "," + breakerRollback)
		blue := r.tasks("RUNNING")
		r.update(`"taskDefinition":"missing"`)
		r.awaitSteady(2)
		assert.Equal(t, "ROLLBACK_SUCCESSFUL", r.latestDeployment("status"))
		assert.Equal(t, []string{"100:0"}, b.changes(), "a revision that never starts gets no traffic")

		r.update(`"taskDefinition":"better"`)
		r.awaitStage(stageBake)
		r.do("StopServiceDeployment", `"serviceDeploymentArn":%q`, r.latestDeploymentARN())
		r.awaitSteady(2)
		assert.Equal(t, []string{"100:0", "0:100", "100:0"}, b.changes())
		assert.Equal(t, blue, r.tasks("RUNNING"))

		r.update(`"taskDefinition":"better"`)
		r.awaitStage(stageCleanUp)
		r.await("0", func(group string) string { return fmt.Sprint(b.healthy(group)) }, "group")
		r.do("StopServiceDeployment", `"serviceDeploymentArn":%q`, r.latestDeploymentARN())
		r.awaitSteady(2)
		assert.Equal(t, "100:0", b.weights(productionRule), "blue was started again")
		assert.Contains(t, r.service("taskDefinition"), "/good:1")
	})
}

func TestBlueGreen_Interrupted(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		b := r.serveBlueGreen(`"strategy":"CANARY","bakeTimeInMinutes":1`)
		r.update(`"taskDefinition":"better"`)
		r.await("95:5", b.weights, productionRule)
		r.do("StopServiceDeployment", `"serviceDeploymentArn":%q,"stopType":"ABORT"`, r.latestDeploymentARN())
		r.await("[0 2]", r.service, "deployments[].runningCount")
		assert.Equal(t, "100:0", b.weights(productionRule))

		r.update(`"forceNewDeployment":true`)
		r.await("95:5", b.weights, productionRule)
		r.update(`"forceNewDeployment":true,"deploymentConfiguration":{"strategy":"BLUE_GREEN"}`)
		r.awaitStage(stageBake)
		assert.Equal(t, "0:100", b.weights(productionRule))

		// The revision that has all traffic keeps it, and is replaced in its own group.
		r.update(`"forceNewDeployment":true,"deploymentConfiguration":{"strategy":"ROLLING"}`)
		r.awaitSteady(2)
		assert.Equal(t, []string{"100:0", "95:5", "100:0", "95:5", "100:0", "0:100"}, b.changes())
		assert.Equal(t, 2, b.healthy("alternate"))
	})
}

func TestBlueGreen_StickyClients(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		b := r.serveBlueGreen(`"strategy":"CANARY","bakeTimeInMinutes":0`)
		b.enableStickiness()
		r.update(`"taskDefinition":"better"`)
		r.await("95:5", b.weights, productionRule)
		r.update(`"forceNewDeployment":true,"deploymentConfiguration":{"strategy":"BLUE_GREEN"}`)
		r.awaitStage(stageCleanUp)
		r.await("0", func(group string) string { return fmt.Sprint(b.healthy(group)) }, "group")
		r.do("StopServiceDeployment", `"serviceDeploymentArn":%q`, r.latestDeploymentARN())
		r.awaitSteady(2)

		b.mu.Lock()
		defer b.mu.Unlock()
		assert.Equal(t, []string{
			"group=100 alternate=0",
			"group=95 alternate=5",
			"group=100", // the canary's clients leave before its tasks stop
			"group=100 alternate=0",
			"group=0 alternate=100",
			"alternate=100",
			"group=0 alternate=100", // blue's new tasks get health checks before they get traffic
			"group=100",
		}, b.listed)
	})
}

func TestBlueGreen_WaitsForTheListener(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		b := r.serveBlueGreen(`"strategy":"BLUE_GREEN","bakeTimeInMinutes":0`)
		r.update(`"taskDefinition":"better"`)
		r.awaitStage(stageTest)
		b.denied.Store(true)
		r.pass(30 * time.Second)
		assert.Contains(t, r.service("events[0].message"), "was unable to shift traffic")
		assert.Empty(t, r.tasks("STOPPED"))

		r.leader().stop()
		b.denied.Store(false)
		r.awaitSteady(2)
		assert.Equal(t, []string{"100:0", "0:100"}, b.changes(), "the next leader continues")
	})
}

func TestBlueGreen_WithoutLoadBalancer(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		r.serve(2, `"deploymentConfiguration":{"strategy":"BLUE_GREEN"}`)
		assert.Equal(t, "15", r.service("deploymentConfiguration.bakeTimeInMinutes"))
		r.update(`"taskDefinition":"better","deploymentConfiguration":{"bakeTimeInMinutes":0}`)
		r.awaitStage(stageBake)
		assert.Equal(t, "[2 2]", r.service("deployments[].runningCount"))
		r.awaitSteady(2)

		const incomplete = `"loadBalancers":[{"containerName":"app","containerPort":80,"advancedConfiguration":{}}]`
		for members, want := range map[string]string{
			withBalancer: "advancedConfiguration is required",
			`"deploymentConfiguration":{"strategy":"CANARY"}`:   "requires a load balancer",
			`"deploymentConfiguration":{"lifecycleHooks":[{}]}`: "does not support lifecycleHooks",
			incomplete: "requires alternate",
		} {
			_, err := r.try("UpdateService", `"service":"web",`+members)
			assert.ErrorContains(t, err, want)
		}
	})
}

func TestDeploymentStrategy_InvalidSettings(t *testing.T) {
	linear := func(percent float64) api.DeploymentConfiguration {
		steps := &api.LinearConfiguration{StepPercent: &percent}
		return api.DeploymentConfiguration{Strategy: new("LINEAR"), LinearConfiguration: steps}
	}
	for _, in := range []api.DeploymentConfiguration{
		linear(2.9), linear(100.1), linear(10.05),
		{BakeTimeInMinutes: new(int32(1441))},
		{Strategy: new("LINEAR"), CanaryConfiguration: &api.CanaryConfiguration{}},
	} {
		assert.ErrorContains(t, new(deploymentStrategy).update(in), api.CodeInvalidParameterException)
	}
}

func TestCreateService_PassesLoadBalancerRole(t *testing.T) {
	const role = "arn:aws:iam::" + tenant + ":role/lb"
	call := &aws.Call{Account: tenant, Region: region}
	in := &api.CreateServiceRequest{
		ServiceName:   new("web"),
		LoadBalancers: []api.LoadBalancer{{AdvancedConfiguration: &api.AdvancedConfiguration{RoleArn: new(role)}}},
	}
	p := &accessPlan{Plan: &aws.Plan{Call: call, Keys: aws.Keys{}}}
	planCreateService(p, in)
	require.NoError(t, p.err)
	arn := arnOf(call, kindService, "default", "web")
	want := aws.PassedRole{ARN: role, Service: "ecs.amazonaws.com", Resource: arn}
	assert.Equal(t, []aws.PassedRole{want}, p.Passes)
}
