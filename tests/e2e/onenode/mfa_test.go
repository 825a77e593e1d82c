package onenode

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/cloudtrail"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/kms"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/aws/aws-sdk-go/service/sts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/mfalab"
)

const (
	mfaRole  = "arn:aws:iam::000000000001:role/guarded"
	mfaTrust = `{"Statement": {"Effect": "Allow", "Principal": {"AWS": "000000000001"}, "Action": "sts:AssumeRole",
		"Condition": {
			"Bool": {"aws:MultiFactorAuthPresent": "true"}, "NumericLessThan": {"aws:MultiFactorAuthAge": 900}}}}`
)

// mfaUser is ada, an administrator who is denied everything but enrolment without MFA.
type mfaUser struct {
	t     *testing.T
	node  *cloud.Node
	admin *iam.IAM
	key   cloud.Key
}

func (u mfaUser) ok(_ any, err error) {
	u.t.Helper()
	require.NoError(u.t, err)
}

func (u mfaUser) as(c *sts.Credentials) *cloud.Node {
	return u.node.As(u.t, cloud.Key{ID: *c.AccessKeyId, Secret: *c.SecretAccessKey, Token: *c.SessionToken})
}

func (u mfaUser) assume(from *cloud.Node, serial, code *string) (*cloud.Node, error) {
	out, err := sts.New(from.Session()).AssumeRole(&sts.AssumeRoleInput{
		RoleArn: new(mfaRole), RoleSessionName: new("ada"), SerialNumber: serial, TokenCode: code,
	})
	if err != nil {
		return nil, err
	}
	return u.as(out.Credentials), nil
}

func newMFAUser(t *testing.T) mfaUser {
	node := start(t)
	u := mfaUser{t: t, node: node, admin: iam.New(node.Session())}
	name, role := new("ada"), new("guarded")
	everything := new("arn:aws:iam::aws:policy/AdministratorAccess")
	u.ok(u.admin.CreateUser(&iam.CreateUserInput{UserName: name, Path: new("/staff/")}))
	u.ok(u.admin.AttachUserPolicy(&iam.AttachUserPolicyInput{UserName: name, PolicyArn: everything}))
	u.ok(u.admin.PutUserPolicy(&iam.PutUserPolicyInput{
		UserName: name, PolicyName: name, PolicyDocument: new(mfalab.SelfService),
	}))
	u.ok(u.admin.CreateLoginProfile(&iam.CreateLoginProfileInput{
		UserName: name, Password: new("long enough"), PasswordResetRequired: new(true),
	}))
	u.ok(u.admin.CreateRole(&iam.CreateRoleInput{RoleName: role, AssumeRolePolicyDocument: new(mfaTrust)}))
	u.ok(u.admin.AttachRolePolicy(&iam.AttachRolePolicyInput{RoleName: role, PolicyArn: everything}))
	key, err := u.admin.CreateAccessKey(&iam.CreateAccessKeyInput{UserName: name})
	require.NoError(t, err)
	u.key = cloud.Key{ID: *key.AccessKey.AccessKeyId, Secret: *key.AccessKey.SecretAccessKey}
	return u
}

func TestMFA(t *testing.T) {
	t.Parallel()
	u := newMFAUser(t)
	ada := u.node.As(t, u.key)
	phone := mfalab.Enrol(t, iam.New(ada.Session()), "ada", "phone")
	_, err := iam.New(ada.Session()).ListUsers(nil)
	require.ErrorContains(t, err, "explicit deny")
	rotated := u.node.Spinifex("keys", "rotate")
	require.Zero(t, rotated.Status, rotated.Stderr)

	code := phone.Code()
	request := &sts.GetSessionTokenInput{SerialNumber: &phone.Serial, TokenCode: &code}
	_, err = sts.New(u.node.Session()).GetSessionToken(request)
	assert.ErrorContains(t, err, "associated with this user")
	token, err := sts.New(ada.Session()).GetSessionToken(request)
	require.NoError(t, err)
	_, err = u.assume(ada, &phone.Serial, &code)
	assert.ErrorContains(t, err, "invalid MFA one time pass code")

	verified := u.as(token.Credentials)
	key, err := kms.New(verified.Session()).CreateKey(nil)
	require.NoError(t, err)
	u.ok(ssm.New(verified.Session()).PutParameter(&ssm.PutParameterInput{ // calls KMS as its caller
		Name: new("p"), Value: new("v"), Type: new("SecureString"), KeyId: key.KeyMetadata.KeyId,
	}))
	u.checkRoles(ada, verified)
	u.checkConsole()

	events := u.auditLog()
	assert.Regexp(t, `"mfaAuthenticated":"true".*"eventName":"PutParameter"`, events)
	assert.Regexp(t, `"mfaAuthenticated":"false".*"eventName":"AssumeRole"`, events)
	assert.Equal(t, 3, strings.Count(events, `"MFAUsed":"Yes"`))
	assert.Equal(t, 3, strings.Count(events, "FailedAuthentication"))
	assert.NotRegexp(t, `(?i)code\d?":"\d{6}"`, events)
	assert.NotContains(t, events+u.node.Log(), phone.Seed)

	reset := u.node.Spinifex("account", "reset-mfa", "000000000001", "ada")
	require.Contains(t, reset.Stdout, "deleted "+phone.Serial, reset.Stderr)
	mfalab.Enrol(t, iam.New(ada.Session()), "ada", "phone")
}

func (u mfaUser) checkRoles(ada, verified *cloud.Node) {
	t := u.t
	_, err := u.assume(u.node, nil, nil)
	assert.ErrorContains(t, err, "not authorized")
	role, err := u.assume(verified, nil, nil)
	require.NoError(t, err)
	u.ok(u.assume(role, nil, nil))

	tablet := mfalab.Enrol(t, iam.New(verified.Session()), "ada", "tablet")
	plain, err := sts.New(ada.Session()).GetSessionToken(nil)
	require.NoError(t, err)
	role, err = u.assume(u.as(plain.Credentials), &tablet.Serial, new(tablet.Code()))
	require.NoError(t, err)
	_, err = u.assume(role, nil, nil)
	assert.ErrorContains(t, err, "not authorized", "a code in AssumeRole counts for that call only")
	_, err = u.assume(role, &tablet.Serial, new("000000"))
	assert.ErrorContains(t, err, "associated with this user")

	// botocore reads the code from standard input if it has no terminal.
	const script = `export AWS_CONFIG_FILE=%s/config AWS_PROFILE=guarded AWS_DEFAULT_REGION=us-east-1
printf '[profile guarded]\nsource_profile=spinifex\nrole_arn=%s\nmfa_serial=%s\n' > "$AWS_CONFIG_FILE"
echo %s | setsid --wait /usr/bin/python3 -c '
import botocore.session, functools, sys
session = botocore.session.Session()
session.create_client = functools.partial(session.create_client, endpoint_url=sys.argv[1])
print(session.create_client("sts").get_caller_identity()["Arn"])' %s`
	result := ada.Shell(fmt.Sprintf(script, t.TempDir(), mfaRole, tablet.Serial, tablet.Code(), u.node.Endpoint()))
	assert.Contains(t, result.Stdout, ":assumed-role/guarded/", result.Stderr)
}

func (u mfaUser) checkConsole() {
	t, endpoint := u.t, u.node.Endpoint()
	byKey := map[string]any{"accessKeyId": u.key.ID, "secretAccessKey": u.key.Secret}
	for name, proof := range map[string]map[string]any{
		"key":      byKey,
		"link":     mfalab.Console(t, endpoint, "CreateLink", byKey),
		"password": {"user": "ada", "password": "long enough"},
	} {
		device := mfalab.Enrol(t, u.admin, "ada", name)
		assert.Equal(t, "MFARequired", mfalab.Console(t, endpoint, "SignIn", proof)["code"], name)
		proof["mfaCode"] = "wrong"
		assert.Equal(t, "NotSignedIn", mfalab.Console(t, endpoint, "SignIn", proof)["code"], name)
		proof["mfaCode"] = device.Code()
		session := mfalab.Console(t, endpoint, "SignIn", proof)
		assert.Equal(t, true, session["mfa"], name)
		assert.Equal(t, name == "password", session["mustChangePassword"], name)
	}
}

// auditLog returns an event on each line.
func (u mfaUser) auditLog() string {
	var text strings.Builder
	collect := func(page *cloudtrail.LookupEventsOutput, _ bool) bool {
		for _, event := range page.Events {
			fmt.Fprintln(&text, *event.CloudTrailEvent)
		}
		return true
	}
	require.NoError(u.t, cloudtrail.New(u.node.Session()).LookupEventsPages(&cloudtrail.LookupEventsInput{}, collect))
	return text.String()
}
