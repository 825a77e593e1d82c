package logs

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/logs/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

// rig is a Service on a real store, with the group "dns".
type rig struct {
	*Service
	t    *testing.T
	call *aws.Call
}

func newRig(t *testing.T) *rig {
	_, _, js := testkit.StartTestJetStream(t)
	sealer, err := seal.New(make([]byte, seal.KeySize), "")
	require.NoError(t, err)
	host := domainapi.Host{
		Region:        "us-east-1",
		Bucket:        func(name string) *kvstore.Bucket { return kvstore.Open(js, name) },
		Blobs:         files.New(t.TempDir(), nil),
		Sealer:        sealer,
		FormatEnabled: func(f formats.Feature) bool { return f == formats.ExtendedSettings },
	}
	service := New(host, nil, Options{DiskFull: func() bool { return false }})
	r := &rig{Service: service, t: t, call: &aws.Call{Account: testAccount, Region: host.Region}}
	require.NoError(t, r.createGroup("dns", "STANDARD"))
	return r
}

func (r *rig) createGroup(name, class string) error {
	in := &api.CreateLogGroupRequest{LogGroupName: &name, LogGroupClass: &class}
	_, err := r.CreateLogGroup(r.t.Context(), r.call, in)
	return err
}

func route53Policy(effect, group, zone string) *string {
	return new(fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":%q,
		"Principal":{"Service":"route53.amazonaws.com"},"Action":["logs:CreateLogStream","logs:PutLogEvents"],
		"Resource":"arn:aws:logs:*:*:log-group:%s:*",
		"Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:route53:::hostedzone/%s"}}}}`, effect, group, zone))
}

func (r *rig) putPolicy(in api.PutResourcePolicyRequest) (revision *string, err error) {
	out, err := r.PutResourcePolicy(r.t.Context(), r.call, &in)
	if err != nil {
		return nil, err
	}
	return out.RevisionId, nil
}

func (r *rig) describePolicies(scope string) []api.ResourcePolicy {
	in := &api.DescribeResourcePoliciesRequest{PolicyScope: &scope}
	out, err := r.DescribeResourcePolicies(r.t.Context(), r.call, in)
	require.NoError(r.t, err)
	return out.ResourcePolicies
}

func TestResourcePolicy_Deliveries(t *testing.T) {
	r := newRig(t)
	target := logsapi.Target{
		Account:   testAccount,
		Group:     "dns",
		Stream:    "Z1/n1",
		Service:   "route53.amazonaws.com",
		SourceARN: "arn:aws:route53:::hostedzone/Z1",
	}
	otherService := `{"Version":"2012-10-17","Statement":{"Effect":"Allow",
		"Principal":{"Service":"events.amazonaws.com"},"Action":"logs:*","Resource":"*"}}`
	for _, c := range []struct {
		name             string
		document         *string
		starts, delivers bool
	}{
		{"no policy", nil, true, true},
		{"another service", &otherService, true, true},
		{"allowed", route53Policy("Allow", "dns", "*"), true, true},
		{"another group", route53Policy("Allow", "other", "*"), false, true},
		{"another zone", route53Policy("Allow", "dns", "Z2"), false, true},
		{"denied", route53Policy("Deny", "dns", "Z1"), false, false},
	} {
		if c.document != nil {
			_, err := r.putPolicy(api.PutResourcePolicyRequest{PolicyName: new("p"), PolicyDocument: c.document})
			require.NoError(t, err, c.name)
		}
		starts, err := r.MayDeliver(t.Context(), target)
		require.NoError(t, err, c.name)
		assert.Equal(t, c.starts, starts, c.name)
		err = r.Write(t.Context(), logsapi.Batch{Target: target})
		assert.Equal(t, c.delivers, err == nil, "%s: %v", c.name, err)
		assert.Equal(t, !c.delivers, logsapi.Refused(err), c.name)
	}
	target.Service = ""
	assert.NoError(t, r.Write(t.Context(), logsapi.Batch{Target: target}), "policies apply to service principals only")
}

func TestResourcePolicy_GlobalKeys(t *testing.T) {
	r := newRig(t)
	tags := &api.TagLogGroupRequest{LogGroupName: new("dns"), Tags: map[string]string{"env": "prod"}}
	testkit.Must(r.TagLogGroup(t.Context(), r.call, tags))(t)
	target := logsapi.Target{Account: testAccount, Group: "dns", Stream: "s", Service: "route53.amazonaws.com"}
	for key, value := range map[string]string{
		"aws:CurrentTime":               "2*Z",
		"aws:PrincipalServiceNamesList": target.Service,
		"aws:RequestedRegion":           "us-east-1",
		"aws:ResourceTag/env":           "prod",
		"aws:ViaAWSService":             "false",
	} {
		for _, pattern := range []string{value, "other"} {
			document := fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"logs:*",
				"Resource":"*","Principal":{"Service":%q},
				"Condition":{"ForAnyValue:StringLike":{%q:%q}}}}`, target.Service, key, pattern)
			testkit.Must(r.putPolicy(api.PutResourcePolicyRequest{PolicyName: new("p"), PolicyDocument: &document}))(t)
			err := r.Write(t.Context(), logsapi.Batch{Target: target})
			assert.Equal(t, pattern == value, logsapi.Refused(err), "%s is %s: %v", key, pattern, err)
		}
	}
}

func TestResourcePolicy_OfGroup(t *testing.T) {
	r := newRig(t)
	arn := logsapi.GroupARN("us-east-1", testAccount, "dns")
	in := api.PutResourcePolicyRequest{ResourceArn: &arn, PolicyDocument: route53Policy("Deny", "dns", "*")}
	first, err := r.putPolicy(in)
	require.NoError(t, err)
	_, err = r.putPolicy(in)
	require.ErrorIs(t, err, store.ErrPolicyRevision)
	in.ExpectedRevisionId = first
	second, err := r.putPolicy(in)
	require.NoError(t, err)
	_, err = r.DeleteResourcePolicy(t.Context(), r.call,
		&api.DeleteResourcePolicyRequest{ResourceArn: &arn, ExpectedRevisionId: first})
	require.ErrorIs(t, err, store.ErrPolicyRevision)

	assert.Empty(t, r.describePolicies("ACCOUNT"))
	listed := r.describePolicies("RESOURCE")
	require.Len(t, listed, 1)
	assert.Equal(t, second, listed[0].RevisionId)
	assert.True(t, logsapi.Refused(r.Write(t.Context(), logsapi.Batch{Target: logsapi.Target{
		Account: testAccount, Group: "dns", Stream: "s",
		Service: "route53.amazonaws.com", SourceARN: "arn:aws:route53:::hostedzone/Z1",
	}})))

	require.NoError(t, r.store.RemoveGroup(t.Context(), testAccount, "dns", false))
	assert.Empty(t, r.describePolicies("RESOURCE"))
	_, err = r.putPolicy(in)
	assert.ErrorIs(t, err, store.ErrNoGroup)
}

func TestResourcePolicy_LimitAndAccountRemoval(t *testing.T) {
	r := newRig(t)
	put := func(name string, document *string) error {
		_, err := r.putPolicy(api.PutResourcePolicyRequest{PolicyName: &name, PolicyDocument: document})
		return err
	}
	valid := route53Policy("Allow", "dns", "*")
	assert.ErrorContains(t, put("p", new("{")), "not a valid resource policy")
	assert.ErrorContains(t, put("", valid), "policyName or resourceArn")
	for i := range store.MaxPolicies {
		require.NoError(t, put(strconv.Itoa(i), valid))
	}
	assert.NoError(t, put("0", valid))
	assert.ErrorIs(t, put("more", valid), store.ErrTooManyPolicies)
	assert.Len(t, r.describePolicies("ACCOUNT"), store.MaxPolicies)

	_, err := r.removeAccount(t.Context(), testAccount)
	require.NoError(t, err)
	assert.Empty(t, r.describePolicies("ACCOUNT"))
	assert.NoError(t, put("more", valid))

	r.host.FormatEnabled = func(formats.Feature) bool { return false }
	assert.ErrorContains(t, put("more", valid), "upgraded")
}

func TestLogGroupClass(t *testing.T) {
	r := newRig(t)
	require.NoError(t, r.createGroup("rare", "INFREQUENT_ACCESS"))
	assert.ErrorContains(t, r.createGroup("forwarded", "DELIVERY"), "logGroupClass DELIVERY")
	for class, name := range map[string]string{"STANDARD": "dns", "INFREQUENT_ACCESS": "rare"} {
		out, err := r.DescribeLogGroups(t.Context(), r.call, &api.DescribeLogGroupsRequest{LogGroupClass: &class})
		require.NoError(t, err)
		require.Len(t, out.LogGroups, 1)
		assert.Equal(t, name, *out.LogGroups[0].LogGroupName)
		assert.Equal(t, class, *out.LogGroups[0].LogGroupClass)
	}
	found, err := r.findIgnored(t.Context(), "")
	require.NoError(t, err)
	assert.Equal(t, []domainapi.IgnoredSetting{{
		Account: testAccount, Service: "logs", Resource: "log group rare",
		Name: "logGroupClass", Value: "INFREQUENT_ACCESS",
	}}, found)

	r.host.FormatEnabled = func(formats.Feature) bool { return false }
	assert.ErrorContains(t, r.createGroup("early", "INFREQUENT_ACCESS"), "upgraded")
	assert.NoError(t, r.createGroup("early", "STANDARD"))
}

func TestResourcePolicy_IgnoredPrincipals(t *testing.T) {
	r := newRig(t)
	naming := func(principal string) *string {
		return new(`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":` + principal +
			`,"Action":"logs:*","Resource":"*"}}`)
	}
	groupARN := logsapi.GroupARN(r.host.Region, testAccount, "dns")
	for _, in := range []api.PutResourcePolicyRequest{
		{PolicyName: new("queries"), PolicyDocument: route53Policy("Allow", "dns", "*")},
		{PolicyName: new("search"), PolicyDocument: naming(`{"Service":["es.amazonaws.com","route53.amazonaws.com"]}`)},
		{ResourceArn: &groupARN, PolicyDocument: naming(`"*"`)},
	} {
		_, err := r.putPolicy(in)
		require.NoError(t, err)
	}
	ignored := func(resource, value string) domainapi.IgnoredSetting {
		return domainapi.IgnoredSetting{
			Account: testAccount, Service: "logs", Resource: resource, Name: "policyDocument.Principal", Value: value,
		}
	}
	want := []domainapi.IgnoredSetting{
		{
			Account: testAccount, Service: "logs", Resource: "resource policy queries",
			Name: "policyDocument", Policy: *route53Policy("Allow", "dns", "*"),
		},
		ignored("resource policy search", "es.amazonaws.com"),
		ignored("log group dns", "*"),
	}
	for account, want := range map[string][]domainapi.IgnoredSetting{"": want, testAccount: want, "999999999999": nil} {
		found, err := r.findIgnored(t.Context(), account)
		require.NoError(t, err)
		assert.Equal(t, want, found, account)
	}
}

func TestRetention_DuringHold(t *testing.T) {
	r := newRig(t)
	r.host.Clock = cloudtime.New()
	r.opts.MaxBytes = 1 << 30
	ctx, now := t.Context(), time.Now()
	retention := &api.PutRetentionPolicyRequest{LogGroupName: new("dns"), RetentionInDays: new(int32(1))}
	_, err := r.PutRetentionPolicy(ctx, r.call, retention)
	require.NoError(t, err)
	require.NoError(t, r.Write(ctx, logsapi.Batch{
		Target: logsapi.Target{Account: testAccount, Group: "dns", Stream: "s"},
		Events: []logsapi.Event{{Time: now.UnixMilli(), Message: "kept"}},
	}))
	const jump = 48 * time.Hour
	eventsLeft := func(hold cloudtime.Hold) int {
		r.host.Clock.SetHold(hold)
		_, err := r.maintainAt(ctx, r.store, now.Add(jump))
		require.NoError(t, err)
		out, err := r.FilterLogEvents(ctx, r.call, &api.FilterLogEventsRequest{LogGroupName: new("dns")})
		require.NoError(t, err)
		return len(out.Events)
	}
	assert.Equal(t, 1, eventsLeft(cloudtime.Hold{Gap: jump, Until: now.Add(jump)}))
	assert.Zero(t, eventsLeft(cloudtime.Hold{}))
}
