package iam

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/iam/iamapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/api/organizations"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	explicitControl = "with an explicit deny in a service control policy: arn:aws:organizations::000000000001:policy/o-"
	implicitControl = "because no service control policy allows"
)

type controlRig struct {
	t           *testing.T
	s           *Service
	d           *Directory
	first, team *aws.Call
}

func newControlRig(t *testing.T) *controlRig {
	_, _, js := testkit.StartTestJetStream(t)
	r := &controlRig{t: t, s: newService(t, js)}
	r.s.formatEnabled = func(formats.Feature) bool { return true }
	r.first = r.callOf(r.s.EnsureAdministrator(t.Context()))
	r.team = r.callOf(r.s.CreateAccount(t.Context(), "team", ""))
	r.d = startDirectory(t, js)
	return r
}

func (r *controlRig) callOf(a Administrator, err error) *aws.Call {
	require.NoError(r.t, err)
	return &aws.Call{Account: a.Account, Principal: a.ARN, UserID: a.UserID}
}

func controlFile(statement string) []byte {
	return []byte(`{"Version":"2012-10-17","Statement":{"Resource":"*",` + statement + `}}`)
}

func (r *controlRig) attach(name, target, statement string) {
	require.NoError(r.t, r.s.CreateControlPolicy(r.t.Context(), name, controlFile(statement)))
	require.NoError(r.t, r.s.AttachControlPolicy(r.t.Context(), name, target))
}

// may decides on a tagged resource of the team, which a policy and a grant both give to the caller.
func (r *controlRig) may(call *aws.Call, action string) error {
	require.NoError(r.t, r.d.catchUp(r.t.Context()))
	service, name, _ := strings.Cut(action, ":")
	arn := "arn:aws:" + service + ":us-east-1:" + r.team.Account + ":thing"
	return r.d.Authorize(r.t.Context(), &aws.Authorization{
		Call: call, Operation: aws.Operation{Service: service, Name: name}, Resources: []string{arn},
		Policies: map[string]aws.ResourcePolicy{arn: {
			Account:  r.team.Account,
			Document: string(controlFile(`"Effect":"Allow","Principal":"*","Action":"*"`)),
			Grants:   []aws.Grant{{Grantee: call.Principal, Issuer: call.Account}},
		}},
		Tags: func(context.Context, []string) (map[string]map[string]string, error) {
			return map[string]map[string]string{arn: {"env": "prod"}}, nil
		},
	})
}

func TestControlPolicies_DenyList(t *testing.T) {
	r, ctx := newControlRig(t), t.Context()
	r.attach("logins", AllAccounts, `"Effect":"Deny","Action":"rds-db:connect",
		"Condition":{"StringEquals":{"aws:ResourceTag/env":"prod","aws:ResourceOrgID":"${aws:PrincipalOrgID}"}}`)
	root := &aws.Call{Account: r.team.Account, Principal: rootARN(r.team.Account)}
	for _, limited := range []*aws.Call{r.team, root, r.callOf(r.s.CreateAccount(ctx, "later", ""))} {
		assert.ErrorContains(t, r.may(limited, "rds-db:connect"), explicitControl)
		assert.NoError(t, r.may(limited, "sqs:SendMessage"))
	}
	require.NoError(t, r.s.UpdateControlPolicy(ctx, "logins", controlFile(`"Effect":"Deny","Action":"*"`)))
	assert.ErrorContains(t, r.may(r.team, "sqs:SendMessage"), explicitControl)
	for _, exempt := range []*aws.Call{
		r.first,
		r.callOf(r.s.CreateTemporaryAccount(ctx, "selftest", time.Hour)),
		{Account: r.team.Account, Principal: "sns.amazonaws.com", Via: []string{"sns.amazonaws.com"}},
		{Account: r.team.Account, Principal: aws.Anonymous},
	} {
		assert.NoError(t, r.may(exempt, "sqs:SendMessage"), exempt.Principal)
	}
}

func TestControlPolicies_AllowList(t *testing.T) {
	r, ctx := newControlRig(t), t.Context()
	r.attach("cloud", AllAccounts, `"Effect":"Allow","Action":["sqs:*","sns:*"]`)
	r.attach("team", r.team.Account, `"Effect":"Allow","Action":["sqs:*","kms:*"]`)
	assert.NoError(t, r.may(r.team, "ec2:DeleteVpc"))
	assert.Contains(t, testkit.Must(r.s.ControlWarning(ctx, AllAccounts))(t), "detach FullAWSAccess all")
	require.NoError(t, r.s.DetachControlPolicy(ctx, FullAccessPolicy, AllAccounts))
	require.NoError(t, r.s.DetachControlPolicy(ctx, FullAccessPolicy, r.team.Account))
	assert.NoError(t, r.may(r.team, "sqs:SendMessage"))
	assert.ErrorContains(t, r.may(r.team, "sns:Publish"), implicitControl)
	assert.ErrorContains(t, r.may(r.team, "kms:Decrypt"), implicitControl)

	user := testkit.Must(r.s.CreateUser(ctx, r.team, &api.CreateUserRequest{UserName: new("eve")}))(t).User
	var results []string
	for _, arn := range []string{r.team.Principal, *user.Arn} {
		out, err := r.s.SimulatePrincipalPolicy(ctx, r.team, &api.SimulatePrincipalPolicyRequest{
			PolicySourceArn: &arn, ActionNames: []string{"sqs:SendMessage", "sns:Publish"},
		})
		require.NoError(t, err)
		for _, result := range out.EvaluationResults {
			allowed := *result.OrganizationsDecisionDetail.AllowedByOrganizations
			results = append(results, fmt.Sprint(*result.EvalDecision, " ", allowed))
		}
	}
	assert.Equal(t, []string{"allowed true", "implicitDeny false", "implicitDeny true", "implicitDeny false"}, results)

	assert.ErrorContains(t, r.s.DetachControlPolicy(ctx, "team", r.team.Account), "last policy")
	assert.ErrorContains(t, r.s.DeleteControlPolicy(ctx, "team"), "detach it first")
	testkit.Must(r.s.removeAccount(ctx, r.team.Account))(t)
	assert.NoError(t, r.s.DeleteControlPolicy(ctx, "team"))
}

func TestControlPolicies_UnreadableRecordFailsClosed(t *testing.T) {
	r := newControlRig(t)
	for _, record := range []string{
		`{`, `{"version":99}`, `{"version":1,"policies":[{"document":"{}","targets":["` + r.team.Account + `"]}]}`,
	} {
		testkit.Must(r.s.bucket.Put(t.Context(), controlKey, []byte(record)))(t)
		assert.Equal(t, "ServiceUnavailable", code(r.may(r.team, "sqs:SendMessage")), record)
		assert.NoError(t, r.may(r.first, "sqs:SendMessage"))
	}
}

func TestControlPolicies_RejectedChanges(t *testing.T) {
	r, ctx := newControlRig(t), t.Context()
	const deny = `"Effect":"Deny","Action":"sqs:*"`
	for i := range maxControlsPerTarget - 1 {
		r.attach(fmt.Sprint("p", i), AllAccounts, deny)
	}
	r.attach("more", r.team.Account, deny)
	long := controlFile(deny + `,"Sid":"` + strings.Repeat("a", maxControlDocument) + `"`)
	for want, err := range map[string]error{
		"already has 10":     r.s.AttachControlPolicy(ctx, "more", AllAccounts),
		"management account": r.s.AttachControlPolicy(ctx, "more", AdministratorAccount),
		"account not found":  r.s.AttachControlPolicy(ctx, "more", "999999999999"),
		"not attached":       r.s.DetachControlPolicy(ctx, "p0", r.team.Account),
		"already exists":     r.s.CreateControlPolicy(ctx, "MORE", controlFile(deny)),
		"built in":           r.s.UpdateControlPolicy(ctx, FullAccessPolicy, controlFile(deny)),
		"Principal":          r.s.UpdateControlPolicy(ctx, "more", controlFile(deny+`,"Principal":"*"`)),
		"at most 10240":      r.s.UpdateControlPolicy(ctx, "more", long),
		"invalid policy":     r.s.UpdateControlPolicy(ctx, "more", nil),
	} {
		assert.ErrorContains(t, err, want)
	}
	r.s.formatEnabled = func(formats.Feature) bool { return false }
	assert.ErrorIs(t, r.s.CreateControlPolicy(ctx, "early", controlFile(deny)), formats.ErrNotEnabled)
}

func TestControlDocument_Encodings(t *testing.T) {
	text := "\r\n" + strings.ReplaceAll(fullAccessDocument, ",", ",\r\n")
	wide := strings.Join(strings.Split(text, ""), "\x00")
	for _, file := range []string{text, "\ufeff" + text, "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide} {
		assert.Equal(t, fullAccessDocument, testkit.Must(controlDocument([]byte(file)))(t))
	}
}

func TestOrganizationOf_Stable(t *testing.T) {
	want := iamapi.Organization{ID: "o-1cfb3692e3", RootID: "r-abeb"}
	assert.Equal(t, want, organizationOf(time.Unix(1_700_000_000, 0)))
}

func TestListAccounts_Pages(t *testing.T) {
	r, ctx := newControlRig(t), t.Context()
	testkit.Must(r.s.SuspendAccount(ctx, r.team.Account))(t)
	in := &organizations.ListAccountsRequest{MaxResults: new(int32(1))}
	for _, want := range []string{"first ACTIVE", "team SUSPENDED"} {
		out := testkit.Must(r.s.listAccounts(ctx, r.first, in))(t)
		require.Len(t, out.Accounts, 1)
		assert.Equal(t, want, *out.Accounts[0].Name+" "+*out.Accounts[0].State)
		in.NextToken = out.NextToken
	}
	assert.Nil(t, in.NextToken)
}

func TestActive_UnknownAccount(t *testing.T) {
	r := newControlRig(t)
	require.NoError(t, r.d.catchUp(t.Context()))
	assert.True(t, r.d.Active(r.team.Account))
	assert.False(t, r.d.Active("999999999999"))
}

func TestLimitTemporaryAccount(t *testing.T) {
	r, ctx := newControlRig(t), t.Context()
	r.attach("everybody", AllAccounts, `"Effect":"Deny","Action":"sns:*"`)
	before := testkit.Must(r.s.readControls(ctx))(t)
	temporary := r.callOf(r.s.CreateTemporaryAccount(ctx, "selftest", time.Hour))
	file := controlFile(`"Effect":"Deny","Action":"sqs:*"`)
	assert.ErrorIs(t, r.s.LimitTemporaryAccount(ctx, r.team.Account, file), ErrAccountState)
	for range 2 {
		require.NoError(t, r.s.LimitTemporaryAccount(ctx, temporary.Account, file))
	}
	assert.Len(t, testkit.Must(r.s.readControls(ctx))(t).Policies, 2)
	assert.ErrorContains(t, r.may(temporary, "sqs:SendMessage"), explicitControl)
	assert.NoError(t, r.may(temporary, "sns:Publish"))
	assert.NoError(t, r.may(r.team, "sqs:SendMessage"))

	testkit.Must(r.s.removeAccount(ctx, temporary.Account))(t)
	assert.Equal(t, before, testkit.Must(r.s.readControls(ctx))(t))
}

func TestControlDocument_Principal(t *testing.T) {
	for _, element := range []string{"Principal", "NotPrincipal"} {
		file := `{"Statement":[{"Effect":"Deny","Action":"*","Resource":"*","` + element + `":"*"}]}`
		_, err := controlDocument([]byte(file))
		assert.ErrorContains(t, err, "Statement[0]."+element+" (line 1")
		assert.ErrorContains(t, err, "a service control policy cannot specify a principal")
	}
}
