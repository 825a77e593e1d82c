package sts_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	iamapi "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sts"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestAssumeRole(t *testing.T) {
	r := newRig(t)
	arn := r.role("app", trust(`{"StringEquals":{"sts:ExternalId":"x-1"}}`))
	_, err := r.assume(r.admin, &api.AssumeRoleRequest{RoleArn: arn})
	requireCode(t, "AccessDenied", err, "User: arn:aws:iam::000000000001:user/admin is not authorized to perform: sts:AssumeRole on resource: arn:aws:iam::000000000001:role/team/app")
	_, err = r.assume(r.admin, &api.AssumeRoleRequest{RoleArn: arn, ExternalId: new("x-2")})
	requireCode(t, "AccessDenied", err, "sts:AssumeRole")
	_, err = r.assume(r.admin, &api.AssumeRoleRequest{RoleArn: new("arn:aws:iam::000000000001:role/app"), ExternalId: new("x-1")})
	requireCode(t, "AccessDenied", err, "sts:AssumeRole")
	_, err = r.assume(r.user("nobody", ""), &api.AssumeRoleRequest{RoleArn: arn, ExternalId: new("x-1")})
	requireCode(t, "AccessDenied", err, "sts:AssumeRole")

	out, err := r.assume(r.admin, &api.AssumeRoleRequest{RoleArn: arn, ExternalId: new("x-1"), Policy: new(onlyGet)})
	require.NoError(t, err)
	assert.Equal(t, "arn:aws:sts::000000000001:assumed-role/app/s1", *out.AssumedRoleUser.Arn)
	assert.Regexp(t, `^AROA[A-Z2-7]{17}:s1$`, *out.AssumedRoleUser.AssumedRoleId)
	assert.WithinDuration(t, time.Now().Add(time.Hour), *out.Credentials.Expiration, time.Minute)
	assert.Positive(t, *out.PackedPolicySize)
	session := callerOf(out.Credentials)
	who, err := do[api.GetCallerIdentityResponse](r, session, "GetCallerIdentity", &api.GetCallerIdentityRequest{})
	require.NoError(t, err)
	assert.Equal(t, *out.AssumedRoleUser.Arn, *who.Arn)
	assert.Equal(t, *out.AssumedRoleUser.AssumedRoleId, *who.UserId)
	require.NoError(t, r.ask(session, "s3", "GetObject", "arn:aws:s3:::b/k"))
	requireCode(t, "AccessDenied", r.ask(session, "s3", "PutObject", "arn:aws:s3:::b/k"),
		"User: arn:aws:sts::000000000001:assumed-role/app/s1 is not authorized to perform: s3:PutObject on resource: arn:aws:s3:::b/k because no session policy allows the s3:PutObject action")
}

func TestWhatAssumeRoleRefuses(t *testing.T) {
	r := newRig(t)
	arn := r.role("app", trust("", "sts:TagSession", "sts:SetSourceIdentity"))
	tags := func(pairs ...string) (out []api.Tag) {
		for i := 0; i < len(pairs); i += 2 {
			out = append(out, api.Tag{Key: new(pairs[i]), Value: new(pairs[i+1])})
		}
		return out
	}
	many := make([]api.PolicyDescriptorType, 11)
	sized := func(n int) string { return onlyGet + strings.Repeat(" ", n-len(onlyGet)) }
	_, err := r.assume(r.admin, &api.AssumeRoleRequest{RoleArn: arn, Policy: new(sized(2048))})
	require.NoError(t, err)
	for name, c := range map[string]struct {
		change  func(in *api.AssumeRoleRequest)
		code    string
		message string
	}{
		"longer than the role": {func(in *api.AssumeRoleRequest) { in.DurationSeconds = new(int32(7201)) }, "ValidationError", "MaxSessionDuration"},
		"no ARN":               {func(in *api.AssumeRoleRequest) { in.RoleArn = new("arn:aws:iam::1:role/app-of-mine") }, "ValidationError", "is invalid"},
		"a bad policy":         {func(in *api.AssumeRoleRequest) { in.Policy = new(`{"Statement":[]}`) }, "MalformedPolicyDocument", "at least one statement"},
		"no such policy": {func(in *api.AssumeRoleRequest) {
			in.PolicyArns = []api.PolicyDescriptorType{{Arn: new("arn:aws:iam::aws:policy/None")}}
		}, "ValidationError", "does not exist"},
		"many policies": {func(in *api.AssumeRoleRequest) { in.PolicyArns = many }, "ValidationError", "at most 10"},
		"a long policy": {func(in *api.AssumeRoleRequest) { in.Policy = new(sized(2049)) }, "ValidationError", "2049 characters"},
		"a policy and an ARN": {func(in *api.AssumeRoleRequest) {
			in.Policy, in.PolicyArns = new(sized(2048)), []api.PolicyDescriptorType{{Arn: new("arn:aws:iam::aws:policy/ReadOnlyAccess")}}
		}, "ValidationError", "at most 2048"},
		"a policy after a space": {func(in *api.AssumeRoleRequest) { in.Policy = new(" " + onlyGet) }, "MalformedPolicyDocument", "JSON strings must not have leading spaces"},
		"too much": {func(in *api.AssumeRoleRequest) {
			for i := range 50 {
				in.Tags = append(in.Tags, api.Tag{Key: new(fmt.Sprint(i)), Value: new(strings.Repeat("x", 256))})
			}
		}, "PackedPolicyTooLarge", "% of allotted space"},
		"a tag twice":       {func(in *api.AssumeRoleRequest) { in.Tags = tags("a", "1", "A", "2") }, "InvalidParameterValue", "Duplicate tag keys"},
		"a reserved tag":    {func(in *api.AssumeRoleRequest) { in.Tags = tags("aws:a", "1") }, "ValidationError", "reserved"},
		"a tag not given":   {func(in *api.AssumeRoleRequest) { in.TransitiveTagKeys = []string{"a"} }, "InvalidParameterValue", "must be included"},
		"a device":          {func(in *api.AssumeRoleRequest) { in.SerialNumber, in.TokenCode = new("arn:x"), new("123456") }, "AccessDenied", "unable to validate MFA code"},
		"half a device":     {func(in *api.AssumeRoleRequest) { in.TokenCode = new("123456") }, "AccessDenied", "must provide both"},
		"provided contexts": {func(in *api.AssumeRoleRequest) { in.ProvidedContexts = make([]api.ProvidedContext, 1) }, "ValidationError", "not supported"},
	} {
		t.Run(name, func(t *testing.T) {
			in := &api.AssumeRoleRequest{RoleArn: arn}
			c.change(in)
			_, err := r.assume(r.admin, in)
			requireCode(t, c.code, err, c.message)
		})
	}
}

func TestChainsOfRoles(t *testing.T) {
	r := newRig(t)
	bare := r.role("bare", trust(""))
	both := trust("", "sts:TagSession", "sts:SetSourceIdentity")
	first, second := r.role("first", both), r.role("second", both)
	call, _ := r.identify(r.admin)
	for _, role := range []string{"first", "second"} {
		_, err := r.iam.PutRolePolicy(t.Context(), call, &iamapi.PutRolePolicyRequest{RoleName: new(role), PolicyName: new("q"), PolicyDocument: new(
			`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:*","Resource":"*"},
			{"Effect":"Allow","Action":"ec2:*","Resource":"*","Condition":{"StringEquals":{"aws:PrincipalTag/team":"red","aws:SourceIdentity":"alice"}}}]}`)})
		require.NoError(t, err)
	}
	in := func(role *string) *api.AssumeRoleRequest {
		return &api.AssumeRoleRequest{
			RoleArn: role, SourceIdentity: new("alice"), TransitiveTagKeys: []string{"team"},
			Tags: []api.Tag{{Key: new("team"), Value: new("red")}, {Key: new("only"), Value: new("here")}},
		}
	}
	_, err := r.assume(r.admin, in(bare))
	requireCode(t, "AccessDenied", err, "sts:TagSession")
	one, err := r.assume(r.admin, in(first))
	require.NoError(t, err)
	assert.Equal(t, "alice", *one.SourceIdentity)

	_, err = r.assume(callerOf(one.Credentials), &api.AssumeRoleRequest{RoleArn: bare})
	requireCode(t, "AccessDenied", err, "sts:TagSession")
	_, err = r.assume(callerOf(one.Credentials), &api.AssumeRoleRequest{RoleArn: second, DurationSeconds: new(int32(3601))})
	requireCode(t, "ValidationError", err, "1 hour session limit for roles assumed by role chaining")
	_, err = r.assume(callerOf(one.Credentials), &api.AssumeRoleRequest{RoleArn: second, SourceIdentity: new("bob")})
	requireCode(t, "AccessDenied", err, "alice")
	_, err = r.assume(callerOf(one.Credentials), &api.AssumeRoleRequest{RoleArn: second, Tags: []api.Tag{{Key: new("TEAM"), Value: new("blue")}}})
	requireCode(t, "InvalidParameterValue", err, "transitive tag")
	two, err := r.assume(callerOf(one.Credentials), &api.AssumeRoleRequest{RoleArn: second, Tags: []api.Tag{{Key: new("own"), Value: new("")}}})
	require.NoError(t, err)
	assert.Equal(t, "alice", *two.SourceIdentity)
	require.NoError(t, r.ask(callerOf(two.Credentials), "ec2", "RunInstances", "*"), "tag and source identity have come along")
	reached, _ := r.identify(callerOf(two.Credentials))
	assert.Equal(t, map[string]string{"team": "red"}, reached.SessionTags)
}

func TestSessionsOfUsers(t *testing.T) {
	r := newRig(t)
	arn := r.role("app", trust(""))
	out, err := do[api.GetSessionTokenResponse](r, r.user("bob", allowAll), "GetSessionToken", &api.GetSessionTokenRequest{DurationSeconds: new(int32(900))})
	require.NoError(t, err)
	assert.WithinDuration(t, time.Now().Add(15*time.Minute), *out.Credentials.Expiration, time.Minute)
	bob := callerOf(out.Credentials)
	who, err := do[api.GetCallerIdentityResponse](r, bob, "GetCallerIdentity", &api.GetCallerIdentityRequest{})
	require.NoError(t, err)
	assert.Equal(t, "arn:aws:iam::000000000001:user/bob", *who.Arn)
	require.NoError(t, r.ask(bob, "s3", "GetObject", "arn:aws:s3:::b/k"))
	requireCode(t, "InvalidClientTokenId", r.ask(bob, "iam", "ListUsers", "*"), "")
	requireCode(t, "AccessDenied", r.ask(bob, "sts", "GetFederationToken", "*"), "with session credentials")
	_, err = do[api.GetSessionTokenResponse](r, bob, "GetSessionToken", &api.GetSessionTokenRequest{})
	requireCode(t, "AccessDenied", err, "Cannot call GetSessionToken with session credentials")
	_, err = r.assume(bob, &api.AssumeRoleRequest{RoleArn: arn, DurationSeconds: new(int32(7200))})
	require.NoError(t, err, "this is no chain")
	_, err = do[api.GetSessionTokenResponse](r, r.admin, "GetSessionToken", &api.GetSessionTokenRequest{SerialNumber: new("arn:x"), TokenCode: new("123456")})
	requireCode(t, "AccessDenied", err, "MultiFactorAuthentication failed")
}

func TestFederatedUsers(t *testing.T) {
	r := newRig(t)
	app := r.user("broker", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*","sts:GetFederationToken"],"Resource":"*"}]}`)
	in := &api.GetFederationTokenRequest{Name: new("carol")}
	out, err := do[api.GetFederationTokenResponse](r, app, "GetFederationToken", in)
	require.NoError(t, err)
	assert.Equal(t, "000000000001:carol", *out.FederatedUser.FederatedUserId)
	requireCode(t, "AccessDenied", r.ask(callerOf(out.Credentials), "s3", "GetObject", "arn:aws:s3:::b/k"), "no session policy")
	in.Policy = new(strings.Replace(onlyGet, `"s3:Get*"`, `["s3:Get*","ec2:*"]`, 1))
	out, err = do[api.GetFederationTokenResponse](r, app, "GetFederationToken", in)
	require.NoError(t, err)
	carol := callerOf(out.Credentials)
	require.NoError(t, r.ask(carol, "s3", "GetObject", "arn:aws:s3:::b/k"))
	requireCode(t, "AccessDenied", r.ask(carol, "s3", "PutObject", "arn:aws:s3:::b/k"), "no session policy")
	requireCode(t, "AccessDenied", r.ask(carol, "ec2", "RunInstances", "*"), "no identity-based policy")
	requireCode(t, "AccessDenied", r.ask(carol, "sts", "AssumeRole", "*"), "with session credentials")
	who, err := do[api.GetCallerIdentityResponse](r, carol, "GetCallerIdentity", &api.GetCallerIdentityRequest{})
	require.NoError(t, err)
	assert.Equal(t, "arn:aws:sts::000000000001:federated-user/carol", *who.Arn)
	in.Tags = []api.Tag{{Key: new("a"), Value: new("b")}}
	_, err = do[api.GetFederationTokenResponse](r, app, "GetFederationToken", in)
	requireCode(t, "AccessDenied", err, "sts:TagSession")
}

func TestKeysAndMessages(t *testing.T) {
	r := newRig(t)
	out, err := r.assume(r.admin, &api.AssumeRoleRequest{RoleArn: r.role("app", trust(""))})
	require.NoError(t, err)
	for _, id := range []string{r.admin.id, *out.Credentials.AccessKeyId} {
		info, err := do[api.GetAccessKeyInfoResponse](r, r.admin, "GetAccessKeyInfo", &api.GetAccessKeyInfoRequest{AccessKeyId: new(id)})
		require.NoError(t, err)
		assert.Equal(t, account, *info.Account)
	}
	_, err = do[api.GetAccessKeyInfoResponse](r, r.admin, "GetAccessKeyInfo", &api.GetAccessKeyInfoRequest{AccessKeyId: new("AKIAIOSFODNN7EXAMPLE")})
	requireCode(t, "ValidationError", err, "AKIAIOSFODNN7EXAMPLE")
	_, err = do[api.DecodeAuthorizationMessageResponse](r, r.admin, "DecodeAuthorizationMessage", &api.DecodeAuthorizationMessageRequest{EncodedMessage: out.Credentials.SessionToken})
	requireCode(t, "InvalidAuthorizationMessageException", err, "")
}

func TestRootUsers(t *testing.T) {
	r := newRig(t)
	k, err := r.iam.CreateRootKey(t.Context(), account)
	require.NoError(t, err)
	root := caller{id: k.AccessKeyID}
	_, err = r.assume(root, &api.AssumeRoleRequest{RoleArn: r.role("app", trust(""))})
	requireCode(t, "AccessDenied", err, "Roles may not be assumed by root accounts")
	session, err := do[api.GetSessionTokenResponse](r, root, "GetSessionToken", &api.GetSessionTokenRequest{})
	require.NoError(t, err)
	assert.WithinDuration(t, time.Now().Add(time.Hour), *session.Credentials.Expiration, time.Minute)
	require.NoError(t, r.ask(callerOf(session.Credentials), "s3", "GetObject", "arn:aws:s3:::b/k"))
	out, err := do[api.GetFederationTokenResponse](r, root, "GetFederationToken", &api.GetFederationTokenRequest{Name: new("carol"), Policy: new(onlyGet)})
	require.NoError(t, err)
	require.NoError(t, r.ask(callerOf(out.Credentials), "s3", "GetObject", "arn:aws:s3:::b/k"))
	requireCode(t, "AccessDenied", r.ask(callerOf(out.Credentials), "s3", "PutObject", "arn:aws:s3:::b/k"), "session policy")
}

// TestTrustIsInPeopleNotInNames has somebody get the name of a user whom a role trusts.
func TestTrustIsInPeopleNotInNames(t *testing.T) {
	r := newRig(t)
	bob := r.user("bob", "")
	arn := r.role("app", strings.Replace(trust(""), `"`+account+`"`, `"arn:aws:iam::000000000001:user/bob"`, 1))
	_, err := r.assume(bob, &api.AssumeRoleRequest{RoleArn: arn})
	require.NoError(t, err)

	call, _ := r.identify(r.admin)
	_, err = r.iam.DeleteAccessKey(t.Context(), call, &iamapi.DeleteAccessKeyRequest{UserName: new("bob"), AccessKeyId: new(bob.id)})
	require.NoError(t, err)
	_, err = r.iam.DeleteUser(t.Context(), call, &iamapi.DeleteUserRequest{UserName: new("bob")})
	require.NoError(t, err)
	again := r.user("bob", allowAll)
	_, err = r.assume(again, &api.AssumeRoleRequest{RoleArn: arn})
	requireCode(t, "AccessDenied", err, "sts:AssumeRole")
	_, err = r.iam.UpdateAssumeRolePolicy(t.Context(), call, &iamapi.UpdateAssumeRolePolicyRequest{RoleName: new("app"), PolicyDocument: new(trust(""))})
	require.NoError(t, err)
	_, err = r.assume(again, &api.AssumeRoleRequest{RoleArn: arn})
	require.NoError(t, err)
}

// TestTrustFollowsAUser has a trusted user get another name, and a stranger the old one.
func TestTrustFollowsAUser(t *testing.T) {
	r := newRig(t)
	bob := r.user("bob", "")
	arn := r.role("app", strings.Replace(trust(""), `"`+account+`"`, `"arn:aws:iam::000000000001:user/bob"`, 1))
	call, _ := r.identify(r.admin)
	_, err := r.iam.UpdateUser(t.Context(), call, &iamapi.UpdateUserRequest{UserName: new("bob"), NewUserName: new("rob")})
	require.NoError(t, err)
	stranger := r.user("bob", allowAll)
	testkit.Eventually(t, 10*time.Second, func() (bool, string) { // the directory follows
		called, _ := r.identify(bob)
		return called.Principal == "arn:aws:iam::000000000001:user/rob", called.Principal
	})
	_, err = r.assume(bob, &api.AssumeRoleRequest{RoleArn: arn})
	require.NoError(t, err)
	_, err = r.assume(stranger, &api.AssumeRoleRequest{RoleArn: arn})
	requireCode(t, "AccessDenied", err, "sts:AssumeRole")
}

// TestASessionEndsWithWhoseItIs has sessions outlive their user and their role, with a role about that lets the whole account in.
func TestASessionEndsWithWhoseItIs(t *testing.T) {
	r := newRig(t)
	call, _ := r.identify(r.admin)
	anybody := strings.Replace(trust(`{"StringEquals":{"aws:PrincipalAccount":"`+account+`"}}`), `{"AWS":"`+account+`"}`, `"*"`, 1)
	open, app := r.role("open", anybody), r.role("app", trust(""))
	bob := r.user("bob", allowAll)
	ofUser, err := do[api.GetSessionTokenResponse](r, bob, "GetSessionToken", &api.GetSessionTokenRequest{})
	require.NoError(t, err)
	ofRole, err := r.assume(r.admin, &api.AssumeRoleRequest{RoleArn: app})
	require.NoError(t, err)
	sessions := []caller{callerOf(ofUser.Credentials), callerOf(ofRole.Credentials)}
	for _, s := range sessions {
		_, err = r.assume(s, &api.AssumeRoleRequest{RoleArn: open})
		require.NoError(t, err)
	}

	_, err = r.iam.DeleteAccessKey(t.Context(), call, &iamapi.DeleteAccessKeyRequest{UserName: new("bob"), AccessKeyId: new(bob.id)})
	require.NoError(t, err)
	_, err = r.iam.DeleteUserPolicy(t.Context(), call, &iamapi.DeleteUserPolicyRequest{UserName: new("bob"), PolicyName: new("p")})
	require.NoError(t, err)
	_, err = r.iam.DeleteUser(t.Context(), call, &iamapi.DeleteUserRequest{UserName: new("bob")})
	require.NoError(t, err)
	_, err = r.iam.DeleteRolePolicy(t.Context(), call, &iamapi.DeleteRolePolicyRequest{RoleName: new("app"), PolicyName: new("p")})
	require.NoError(t, err)
	_, err = r.iam.DeleteRole(t.Context(), call, &iamapi.DeleteRoleRequest{RoleName: new("app")})
	require.NoError(t, err)
	r.role("app", trust("")) // another one
	for _, s := range sessions {
		testkit.Eventually(t, 10*time.Second, func() (bool, string) {
			_, err := r.directory.SigningKey(t.Context(), s.id, s.token)
			return errors.Is(err, sigv4.ErrUnknownKey), fmt.Sprint(err)
		})
	}
}

// Condition keys have no case: the tag of a session takes the place of its role's, whatever the case of its key.
func TestASessionsTagReplacesItsRoles(t *testing.T) {
	r := newRig(t)
	arn := r.role("app", trust("", "sts:TagSession"))
	call, _ := r.identify(r.admin)
	_, err := r.iam.TagRole(t.Context(), call, &iamapi.TagRoleRequest{RoleName: new("app"), Tags: []iamapi.Tag{{Key: new("Team"), Value: new("red")}}})
	require.NoError(t, err)
	_, err = r.iam.PutRolePolicy(t.Context(), call, &iamapi.PutRolePolicyRequest{RoleName: new("app"), PolicyName: new("p"), PolicyDocument: new(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*","Condition":{"StringEquals":{"aws:PrincipalTag/Team":"blue"}}}]}`)})
	require.NoError(t, err)
	out, err := r.assume(r.admin, &api.AssumeRoleRequest{RoleArn: arn, Tags: []api.Tag{{Key: new("team"), Value: new("blue")}}})
	require.NoError(t, err)
	for range 32 { // an order that is left to chance shows
		require.NoError(t, r.ask(callerOf(out.Credentials), "s3", "GetObject", "arn:aws:s3:::b/k"))
	}
}
