package awsingress

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/api/route53"
	"github.com/mulgadc/spinifex/foundation/aws/api/sts"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

func TestMutatingCallsAreAudited(t *testing.T) {
	var events []auditlog.Event
	var denied, away error
	r := newRig(t, func(o *Options) {
		o.Operations[1].Resources = func(_ *aws.Call, in any) []string {
			return []string{"arn:aws:route53:::zone/" + *in.(*route53.CreateHostedZoneRequest).Name}
		}
		o.Authorize = func(context.Context, *aws.Authorization) error { return denied }
		o.Audit = func(ctx context.Context, e auditlog.Event) error {
			assert.NoError(t, ctx.Err())
			events = append(events, e)
			return away
		}
	})
	answers := func(out any, err error) {
		r.handle = func(context.Context, *aws.Call, aws.Operation, any) (any, error) { return out, err }
	}
	create := request{
		key: goodKey, secret: goodSecret, service: "route53", method: "POST", path: "/2013-04-01/hostedzone", contentType: "text/xml",
		header: map[string]string{"User-Agent": "tester/1"},
		body:   `<CreateHostedZoneRequest xmlns="https://route53.amazonaws.com/doc/2013-04-01/"><Name>x.test</Name><CallerReference>s3cret</CallerReference></CreateHostedZoneRequest>`,
	}
	last := func() auditlog.Event {
		t.Helper()
		require.NotEmpty(t, events)
		e := events[len(events)-1]
		events = nil
		return e
	}

	answers(&route53.CreateHostedZoneResponse{Location: new("l")}, nil)
	a := r.send(t, create)
	require.Equal(t, 201, a.status, a.body)
	require.Len(t, events, 1)
	e := last()
	assert.NotZero(t, e.Time)
	e.Time = auditlog.Event{}.Time
	assert.Equal(t, auditlog.Event{
		ID: a.header.Get("x-amzn-RequestId"), Account: "000000000001", Principal: "arn:aws:iam::000000000001:user/admin", UserID: "AIDAEXAMPLE", AccessKeyID: goodKey,
		Service: "route53", Action: "CreateHostedZone", Resources: []string{"arn:aws:route53:::zone/x.test"}, Region: "eu-west-1",
		SourceIP: "127.0.0.1", UserAgent: "tester/1",
		Request: []byte(`{"callerReference":"HIDDEN_DUE_TO_SECURITY_REASONS","name":"x.test"}`),
	}, e)

	answers(nil, aws.Errorf("HostedZoneAlreadyExists", "it has s3cret"))
	r.send(t, create)
	assert.Equal(t, "HostedZoneAlreadyExists", last().Code)
	r.handle = func(context.Context, *aws.Call, aws.Operation, any) (any, error) { panic("boom") }
	r.send(t, create)
	assert.Equal(t, "InternalFailure", last().Code)
	answers(nil, errors.New("plain"))
	r.send(t, create)
	assert.Equal(t, "InternalFailure", last().Code)

	denied = &aws.Error{Code: "AccessDenied", Status: 403, Message: "no"}
	r.send(t, create)
	assert.Equal(t, "AccessDenied", last().Code, "who was denied is of interest")
	denied = nil
	broken := create
	broken.body = "<CreateHostedZoneRequest/>"
	r.send(t, broken)
	e = last()
	assert.Equal(t, "InvalidInput", e.Code)
	assert.Empty(t, e.Resources)

	answers(&route53.CreateHostedZoneResponse{Location: new("l")}, nil)
	away = errors.New("the stream is away")
	a = r.send(t, create)
	assert.Equal(t, 201, a.status, "the work is done")
	assert.NotEmpty(t, events)
	assert.Contains(t, r.log.String(), "cannot write an event to the audit log")
	events = nil

	unsigned := create
	unsigned.key = ""
	r.send(t, unsigned)
	r.send(t, request{key: goodKey, secret: goodSecret, service: "route53", method: "GET", path: "/2013-04-01/hostedzone/Z1"})
	assert.Empty(t, events, "neither a stranger's call nor a reading one")
}

// A call that hands out credentials is an event although it changes nothing; one without a signature is when it
// succeeds.
func TestCallsThatHandOutCredentialsAreAudited(t *testing.T) {
	var events []auditlog.Event
	r := newRig(t, func(o *Options) {
		o.Operations[0] = o.Operations[0].InAudit()
		o.Operations = append(o.Operations, aws.NewOperation[*sts.AssumeRoleWithWebIdentityRequest, *sts.AssumeRoleWithWebIdentityResponse](
			"sts", "AssumeRoleWithWebIdentity", false, nil, nil).WithoutSignature().InAudit())
		o.Audit = func(_ context.Context, e auditlog.Event) error { events = append(events, e); return nil }
	})
	require.Equal(t, 200, r.send(t, identityRequest()).status)
	require.Len(t, events, 1)
	assert.Equal(t, "GetCallerIdentity", events[0].Action)
	assert.True(t, events[0].ReadOnly)

	web := identityRequest()
	web.key, web.body = "", "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=pod&WebIdentityToken=abcd&RoleArn=arn:aws:iam::000000000002:role/r"
	r.handle = func(context.Context, *aws.Call, aws.Operation, any) (any, error) {
		return nil, aws.Errorf("InvalidIdentityToken", "no")
	}
	require.Equal(t, 400, r.send(t, web).status)
	require.Len(t, events, 1, "a stranger's tries must not push out the events of others")
	r.handle = func(context.Context, *aws.Call, aws.Operation, any) (any, error) {
		return &sts.AssumeRoleWithWebIdentityResponse{}, nil
	}
	require.Equal(t, 200, r.send(t, web).status)
	require.Len(t, events, 2)
	assert.Equal(t, aws.Anonymous, events[1].Principal)
}

// An event names what the call has made, by whatever the service's answers call it, and no secret.
func TestAnEventNamesWhatWasMade(t *testing.T) {
	const arn = "arn:aws:ec2:eu-west-1:000000000001:"
	vpc := func(call *aws.Call, id string) string {
		if !strings.HasPrefix(id, "vpc-") {
			return ""
		}
		return "arn:aws:ec2:eu-west-1:" + call.Account + ":vpc/" + id
	}
	for what, c := range map[string]struct {
		arnOf func(*aws.Call, string) string
		about []string
		out   any
		want  []string
	}{
		"the id of a *":   {vpc, []string{arn + "vpc/*"}, &ec2.CreateVpcResult{Vpc: &ec2.Vpc{VpcId: new("vpc-1"), OwnerId: new("000000000001"), State: new("vpc-2")}}, []string{arn + "vpc/vpc-1"}},
		"besides others":  {vpc, []string{arn + "vpc/vpc-1", arn + "subnet/*"}, &ec2.CreateSubnetResult{Subnet: &ec2.Subnet{VpcId: new("vpc-1"), SubnetArn: new(arn + "subnet/subnet-1")}}, []string{arn + "subnet/subnet-1", arn + "vpc/vpc-1"}},
		"another account": {vpc, nil, &ec2.VpcPeeringConnectionVpcInfo{OwnerId: new("000000000002"), VpcId: new("vpc-1")}, []string{"arn:aws:ec2:eu-west-1:000000000002:vpc/vpc-1"}},
		"in a list":       {vpc, nil, &ec2.DescribeVpcsResult{Vpcs: []ec2.Vpc{{VpcId: new("vpc-1")}, {VpcId: new("vpc-2")}}}, []string{arn + "vpc/vpc-1", arn + "vpc/vpc-2"}},
		"keys without their secrets": {nil, nil, &sts.AssumeRoleResponse{
			Credentials:     &sts.Credentials{AccessKeyId: new("ASIA1"), SecretAccessKey: new("arn:aws:x:::s3cret"), SessionToken: new("s3cret"), Expiration: new(time.Now())},
			AssumedRoleUser: &sts.AssumedRoleUser{Arn: new("arn:aws:sts::000000000001:assumed-role/r/s"), AssumedRoleId: new("AROA1:s")},
		}, []string{"arn:aws:sts::000000000001:assumed-role/r/s", "ASIA1"}},
		"no response": {nil, []string{arn + "vpc/*"}, nil, []string{arn + "vpc/*"}},
	} {
		x := &exchange{call: &aws.Call{Account: "000000000001"}, op: &aws.Operation{ARN: c.arnOf}, out: c.out}
		assert.Equal(t, c.want, x.withMade(c.about), what)
	}
	many := &ec2.DescribeVpcsResult{}
	for i := range 1000 {
		many.Vpcs = append(many.Vpcs, ec2.Vpc{VpcId: new(fmt.Sprint("vpc-", i))})
	}
	x := &exchange{call: &aws.Call{}, op: &aws.Operation{ARN: vpc}, out: many}
	assert.Len(t, x.withMade(nil), mostNamed)
}
