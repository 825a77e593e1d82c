package secrets

import (
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

type batchInput = secretsmanager.BatchGetSecretValueInput

func byName(prefix string) *batchInput {
	return &batchInput{Filters: []*secretsmanager.Filter{{Key: new("name"), Values: list(prefix)}}}
}

// outcomes has the values by name, and the error codes by the ID that was asked for.
func outcomes(out *secretsmanager.BatchGetSecretValueOutput) map[string]string {
	all := map[string]string{}
	for _, v := range out.SecretValues {
		all[*v.Name] = *v.SecretString
	}
	for _, e := range out.Errors {
		all[*e.SecretId] = *e.ErrorCode
	}
	return all
}

func batchPaging(t *testing.T, node *cloud.Node) {
	c := secretsmanager.New(node.CheckedSession(t, "secretsmanager"))
	for i := range 21 { // a page of them exceeds a message of the cloud
		value := make([]byte, 64<<10)
		value[0] = byte(i)
		create := &secretsmanager.CreateSecretInput{Name: new(fmt.Sprint("app/", i)), SecretBinary: value}
		call(c.CreateSecret(create)).ok(t)
	}
	call(c.CreateSecret(&secretsmanager.CreateSecretInput{Name: new("other"), SecretString: new("x")})).ok(t)
	pageSizes := func(in *batchInput) (sizes []int) {
		seen := map[string]bool{}
		collect := func(page *secretsmanager.BatchGetSecretValueOutput, _ bool) bool {
			sizes = append(sizes, len(page.SecretValues))
			for _, v := range page.SecretValues {
				assert.Equal(t, fmt.Sprint("app/", v.SecretBinary[0]), *v.Name)
				seen[*v.Name] = true
			}
			return true
		}
		require.NoError(t, c.BatchGetSecretValuePages(in, collect))
		assert.Len(t, seen, 21)
		return sizes
	}
	assert.Equal(t, []int{20, 1}, pageSizes(byName("app/")))
	assert.Equal(t, []int{8, 8, 5}, pageSizes(byName("app/").SetMaxResults(8)))

	call(c.BatchGetSecretValue(&batchInput{})).fails(t, "InvalidParameterException: Either")
	call(c.BatchGetSecretValue(byName("a").SetSecretIdList(list("other")))).fails(t, "but not both")
	call(c.BatchGetSecretValue(new(batchInput).SetSecretIdList(list("other")).SetMaxResults(1))).
		fails(t, "only be used with 'Filters'")
	call(c.BatchGetSecretValue(byName("a").SetNextToken("x"))).fails(t, "InvalidNextTokenException")
	out, err := c.BatchGetSecretValue(new(batchInput).SetSecretIdList(list("other", "missing")))
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"other": "x", "missing": "ResourceNotFoundException"}, outcomes(out))
}

func batchPolicies(t *testing.T, node *cloud.Node) {
	owner, users := secretsmanager.New(node.Session()), iam.New(node.Session())
	arns := map[string]string{}
	for _, name := range []string{"s/open", "s/closed", "s/tagged", "s/labelled", "s/deleted"} {
		arns[name] = *call(owner.CreateSecret(&secretsmanager.CreateSecretInput{
			Name: &name, SecretString: new("value"), Tags: []*secretsmanager.Tag{{Key: new("Kind"), Value: &name}},
		})).ok(t).ARN
	}
	call(owner.DeleteSecret(&secretsmanager.DeleteSecretInput{SecretId: new("s/deleted")})).ok(t)
	user := func(name, actions string) *secretsmanager.SecretsManager {
		const deny = `{"Effect": "Deny", "Action": "*", "Resource": "*", "Condition": {"StringEquals": `
		call(users.CreateUser(&iam.CreateUserInput{UserName: &name})).ok(t)
		call(users.PutUserPolicy(&iam.PutUserPolicyInput{UserName: &name, PolicyName: &name, PolicyDocument: new(`{
			"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": [` + actions + `], "Resource": "*"},
			{"Effect": "Deny", "Action": "*", "Resource": "` + arns["s/closed"] + `"},
			` + deny + `{"secretsmanager:ResourceTag/Kind": "s/tagged"}}},
			` + deny + `{"aws:ResourceTag/Kind": "s/labelled"}}}]}`)})).ok(t)
		key := call(users.CreateAccessKey(&iam.CreateAccessKeyInput{UserName: &name})).ok(t).AccessKey
		return secretsmanager.New(node.As(t, cloud.Key{ID: *key.AccessKeyId, Secret: *key.SecretAccessKey}).Session())
	}
	const denied = "AccessDeniedException"
	partial := arns["s/closed"][:len(arns["s/closed"])-7]
	listed := &batchInput{
		SecretIdList: list("s/open", "s/closed", partial, "s/tagged", "s/labelled", "s/deleted", "s/missing"),
	}

	reader := user("reader", `"secretsmanager:BatchGetSecretValue", "secretsmanager:GetSecretValue"`)
	assert.Equal(t, map[string]string{
		"s/open": "value", "s/closed": denied, partial: denied, "s/tagged": denied, "s/labelled": denied,
		"s/deleted": "InvalidRequestException", "s/missing": "ResourceNotFoundException",
	}, outcomes(call(reader.BatchGetSecretValue(listed)).ok(t)))
	call(reader.BatchGetSecretValue(byName("s/"))).fails(t, "secretsmanager:ListSecrets")

	assert.Equal(t, map[string]string{
		"s/open": "value", arns["s/closed"]: denied, arns["s/tagged"]: denied, arns["s/labelled"]: denied,
	}, outcomes(call(user("lister", `"secretsmanager:*"`).BatchGetSecretValue(byName("s/"))).ok(t)))

	call(user("single", `"secretsmanager:GetSecretValue"`).BatchGetSecretValue(listed)).
		fails(t, "secretsmanager:BatchGetSecretValue")
	got := outcomes(call(user("batch", `"secretsmanager:BatchGetSecretValue"`).BatchGetSecretValue(listed)).ok(t))
	assert.Equal(t, []string{denied, denied}, []string{got["s/open"], got["s/missing"]})

	stranger := secretsmanager.New(node.As(t, node.CreateAccount("outsider")).Session())
	foreign := call(stranger.BatchGetSecretValue(&batchInput{SecretIdList: list(arns["s/open"])})).ok(t)
	assert.Empty(t, foreign.SecretValues)
	assert.Len(t, foreign.Errors, 1)
}
