package awsingress

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func upgradedFrom(release string) *compat.Gate { return compat.NewGate(compat.From(release)) }

func TestConditions_KeptValues(t *testing.T) {
	for release, want := range map[string]string{
		"":                     "[true] [1.3] [us-east-1] [false]",
		compat.Release8aa7bf09: "[true] [1.3] [eu-west-1] []",
		compat.Release6b93e6c:  "[false] [] [eu-west-1] []",
	} {
		p := &Pipeline{opts: Options{Compat: upgradedFrom(release)}}
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr = "127.0.0.1:1"
		x := p.newExchange(httptest.NewRecorder(), r)
		x.op = &aws.Operation{Service: "iam"}
		x.call = &aws.Call{Region: "eu-west-1"}
		keys := x.conditions()
		x.addTLSVersion(keys)
		forwarded := &exchange{compat: x.compat, call: &aws.Call{Principal: workerRole, Via: []string{callerName}}}
		assert.Equal(t, want, fmt.Sprint(keys["aws:SecureTransport"], keys["s3:TlsVersion"],
			keys["aws:RequestedRegion"], forwarded.conditions()["aws:MultiFactorAuthPresent"]), release)
	}
}

func TestPlanWithKeptValues_GrantPrincipals(t *testing.T) {
	root := aws.IAMARN(otherAccount, "root")
	op := &aws.Operation{Plan: func(p *aws.Plan, _ any) error {
		p.Refs = []aws.Ref{{Conditions: aws.Keys{"kms:GranteePrincipal": {root}}}}
		return nil
	}}
	in := &kms.CreateGrantRequest{GranteePrincipal: new(otherAccount)}
	for release, want := range map[string][]string{"": {root}, compat.Release8aa7bf09: {root, otherAccount}} {
		x := &exchange{compat: upgradedFrom(release), call: &aws.Call{}, op: op, in: in}
		plan := testkit.Must(new(Pipeline).planWithKeptValues(t.Context(), x))(t)
		assert.Equal(t, want, plan.Refs[0].Conditions["kms:GranteePrincipal"])
	}
}

// allowedAfter reports whether a role with statements may make a call in a cloud that was upgraded from a release.
func allowedAfter(t *testing.T, release, statements string, op aws.Operation, in any) bool {
	r := newInvokerRig(t)
	r.opts.Compat = upgradedFrom(release)
	r.directory.WithCompat(r.opts.Compat)
	r.opts.Operations = func() []aws.Operation { return []aws.Operation{op} }
	r.createRole(statements)
	p := testkit.Must(r.pipeline())(t)
	callee, op, err := p.services.operation(op.Service, op.Name)
	require.NoError(t, err)
	as := aws.Identity{Service: callerName, Account: ownAccount, Role: workerRole, SourceARN: sourceARN}
	x := testkit.Must(r.begin(t.Context(), as, callee, op))(t)
	x.call.Deadline = time.Now().Add(time.Minute)
	x.in = in
	err = p.authorise(t.Context(), x)
	require.False(t, isServerFault(err), "%v", err)
	return err == nil
}

const (
	ec2Prefix = "arn:aws:ec2:eu-west-1:" + ownAccount + ":"
	allowOn   = `"Effect":"Allow","Action":"*",`
	andDenyOn = `},{"Effect":"Deny","Action":"*",`
)

func TestAuthorise_KeptTaggingByID(t *testing.T) {
	const name, id = ec2Prefix + "key-pair/ops", ec2Prefix + "key-pair/key-1"
	op := aws.NewOperation[*ec2.CreateTagsRequest, *struct{}](ec2.Service, ec2.OpCreateTags, true, nil, nil)
	op.Plan = func(p *aws.Plan, _ any) error {
		p.On(name, nil)
		p.Needs = []aws.Permission{{Action: "ec2:CreateTags", Resource: id, DenyOnly: true}}
		return nil
	}
	in := &ec2.CreateTagsRequest{}
	byID := allowOn + `"Resource":"` + id + `"`
	assert.False(t, allowedAfter(t, "", byID, op, in))
	assert.True(t, allowedAfter(t, compat.Release8aa7bf09, byID, op, in))
	for _, statements := range []string{
		byID + andDenyOn + `"Resource":"` + name + `"`,
		allowOn + `"NotResource":"` + name + `"`,
		allowOn + `"Resource":"` + id + `2"`,
	} {
		assert.False(t, allowedAfter(t, compat.Release8aa7bf09, statements, op, in), statements)
	}
}

func TestAuthorise_KeptDenialOfRouteTargets(t *testing.T) {
	const table = ec2Prefix + "route-table/rtb-1"
	op := aws.NewOperation[*ec2.CreateRouteRequest, *struct{}](ec2.Service, ec2.OpCreateRoute, true, nil, nil)
	op.Plan = func(p *aws.Plan, _ any) error {
		p.On(table, nil)
		p.Needs = []aws.Permission{{Action: "ec2:CreateRoute", Resource: ec2Prefix + "instance/i-1", DenyOnly: true}}
		return nil
	}
	in := &ec2.CreateRouteRequest{}
	allow := allowOn + `"Resource":"` + table + `"`
	deny := andDenyOn + `"NotResource":"` + table + `"`
	assert.True(t, allowedAfter(t, "", allow+deny, op, in))
	assert.True(t, allowedAfter(t, compat.Release8aa7bf09, allow, op, in))
	assert.False(t, allowedAfter(t, compat.Release8aa7bf09, allow+deny, op, in))
}

func TestAuthorise_KeptTaskFamily(t *testing.T) {
	const family = "arn:aws:ecs:eu-west-1:" + ownAccount + ":task-definition/web"
	op := aws.NewOperation[*ecs.RunTaskRequest, *struct{}]("ecs", ecs.OpRunTask, true, nil, nil)
	op = aws.WithPlan(op, func(p *aws.Plan, in *ecs.RunTaskRequest) error {
		*in.TaskDefinition = family + ":2"
		p.On(*in.TaskDefinition, nil)
		p.Pass(workerRole, "ecs-tasks.amazonaws.com", *in.TaskDefinition)
		return nil
	})
	allowed := func(release, inPolicy, inRequest string) bool {
		condition := `"Condition":{"ForAllValues:ArnEquals":{"iam:AssociatedResourceArn":"` + inPolicy + `"}}`
		in := &ecs.RunTaskRequest{TaskDefinition: &inRequest}
		return allowedAfter(t, release, allowOn+`"Resource":"*",`+condition, op, in)
	}
	assert.False(t, allowed("", family, "web"))
	assert.True(t, allowed(compat.Release8aa7bf09, family, "web"))
	assert.True(t, allowed(compat.Release8aa7bf09, family+":2", "web"))
	assert.False(t, allowed(compat.Release8aa7bf09, family, "web:2"))
}

func TestAuthorise_KeptRequestTags(t *testing.T) {
	const subnet, instance, volume = ec2Prefix + "subnet/subnet-1", ec2Prefix + "instance/*", ec2Prefix + "volume/*"
	op := aws.NewOperation[*ec2.RunInstancesRequest, *struct{}](ec2.Service, ec2.OpRunInstances, true, nil, nil)
	op.Plan = func(p *aws.Plan, _ any) error {
		own := aws.Keys{}
		own.AddRequestTag("Team", "red")
		p.OwnRequestTags = true
		p.On(volume, own)
		p.On(instance, nil)
		p.On(subnet, nil)
		p.Pass(workerRole, "ec2.amazonaws.com", instance)
		return nil
	}
	in := &ec2.RunInstancesRequest{TagSpecifications: []ec2.TagSpecification{
		{ResourceType: new("volume"), Tags: []ec2.Tag{{Key: new("Team"), Value: new("red")}}},
	}}
	for _, c := range []struct {
		release, arn string
		hasTags      bool
	}{
		{"", subnet, false},
		{"", workerRole, false},
		{compat.Release8aa7bf09, subnet, true},
		{compat.Release8aa7bf09, workerRole, true},
		{compat.Release8aa7bf09, volume, true},
		{compat.Release8aa7bf09, instance, false},
	} {
		on := `"Resource":"` + c.arn + `","Condition":`
		allow := allowOn + `"NotResource":"` + c.arn + `"},{` +
			allowOn + on + `{"StringEquals":{"aws:RequestTag/Team":"red"}}`
		deny := allowOn + `"Resource":"*"` + andDenyOn + on + `{"Null":{"aws:TagKeys":"false"}}`
		assert.Equal(t, c.hasTags, allowedAfter(t, c.release, allow, op, in), "Allow: %v", c)
		assert.Equal(t, !c.hasTags, allowedAfter(t, c.release, deny, op, in), "Deny: %v", c)
	}
}
