package secrets

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func TestServices(t *testing.T) {
	node := cloud.Start(t, cloud.Options{Binary: binary, Env: []string{"SPINIFEX_QUOTA_MODE=enforce"}})
	for name, test := range map[string]func(*testing.T, *cloud.Node){
		"SecretVersions": secretVersions, "SecretBounds": secretBounds, "Parameters": parameters, "ParameterBounds": parameterBounds,
		"Policies": policies, "Certificates": certificates,
		"BatchPaging": batchPaging, "BatchPolicies": batchPolicies,
		"SecretAcrossAccounts": secretAcrossAccounts, "SecretQuota": secretQuota,
		"Keys": keyOperations, "KeyQuota": keyQuota, "KeyClients": encryptionSDK,
		"KeyedSecrets": keyedSecrets, "KeyedSecretsShared": keyedSecretsAcrossAccounts,
		"KeyedParameters": keyedParameters,
	} {
		t.Run(name, func(t *testing.T) { test(t, node.As(t, node.CreateAccount(name))) })
	}
	t.Run("SealedAtRest", func(t *testing.T) {
		const name, text = "a-visible-name", "correct-horse-battery"
		node.Decode(nil, "secretsmanager", "create-secret", "--name", name, "--secret-string", text)
		node.Decode(nil, "ssm", "put-parameter", "--name", name, "--type", "SecureString", "--value", text)
		assert.Contains(t, node.AWS("secretsmanager", "get-secret-value", "--secret-id", name).Stdout, text)
		assert.Contains(t, node.AWS("ssm", "get-parameter", "--name", name, "--with-decryption").Stdout, text)
		named := false
		require.NoError(t, filepath.WalkDir(node.Dir, func(path string, d fs.DirEntry, _ error) error {
			if d.Type().IsRegular() {
				content, _ := os.ReadFile(path) // the node may have removed it
				named = named || bytes.Contains(content, []byte(name))
				assert.False(t, bytes.Contains(content, []byte(text)), path)
			}
			return nil
		}))
		assert.True(t, named, "the search must see the records")
	})
}

// result is the outcome of a call of the SDK.
type result[T any] struct {
	out T
	err error
}

func call[T any](out T, err error) result[T] { return result[T]{out, err} }

func (r result[T]) ok(t *testing.T) T {
	t.Helper()
	require.NoError(t, r.err)
	return r.out
}

func (r result[T]) fails(t *testing.T, text string) {
	t.Helper()
	assert.ErrorContains(t, r.err, text)
}

func list(items ...string) []*string { return aws.StringSlice(items) }

// policies must hold for every way to spell a name.
func policies(t *testing.T, node *cloud.Node) {
	secrets, store, users := secretsmanager.New(node.Session()), ssm.New(node.Session()), iam.New(node.Session())
	arns := map[string]string{}
	for _, name := range []string{"open", "closed", "tagged"} {
		arns[name] = *call(secrets.CreateSecret(&secretsmanager.CreateSecretInput{
			Name: &name, SecretString: new("x"), Tags: []*secretsmanager.Tag{{Key: new("Kind"), Value: &name}},
		})).ok(t).ARN
		call(store.PutParameter(&ssm.PutParameterInput{
			Name: &name, Value: new("x"), Type: new("String"), Tags: []*ssm.Tag{{Key: new("Class"), Value: &name}},
		})).ok(t)
	}
	call(users.CreateUser(&iam.CreateUserInput{UserName: new("ann")})).ok(t)
	call(users.PutUserPolicy(&iam.PutUserPolicyInput{UserName: new("ann"), PolicyName: new("p"), PolicyDocument: new(`{
		"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"},
		{"Effect": "Deny", "Action": "*", "Resource": ["` + arns["closed"] + `", "arn:aws:ssm:*:*:parameter/closed"]},
		{"Effect": "Deny", "Action": "*", "Resource": "*", "Condition": {"StringEquals": {"secretsmanager:ResourceTag/Kind": "tagged"}}},
		{"Effect": "Deny", "Action": "*", "Resource": "*", "Condition": {"StringEquals": {"aws:ResourceTag/Class": "tagged"}}}]}`)})).ok(t)
	key := call(users.CreateAccessKey(&iam.CreateAccessKeyInput{UserName: new("ann")})).ok(t).AccessKey
	ann := node.As(t, cloud.Key{ID: *key.AccessKeyId, Secret: *key.SecretAccessKey}).Session()
	for name, arn := range arns {
		outcomes := map[string]error{}
		for _, id := range []string{name, arn, arn[:len(arn)-7]} {
			_, outcomes["secret "+id] = secretsmanager.New(ann).GetSecretValue(&secretsmanager.GetSecretValueInput{SecretId: &id})
		}
		for _, id := range []string{name, "/" + name, " " + name + ":1", "arn:aws:ssm:us-east-1:" + node.Account + ":parameter/" + name} {
			_, outcomes["parameter "+id] = ssm.New(ann).GetParameters(&ssm.GetParametersInput{Names: list("open", id)})
		}
		for id, err := range outcomes {
			if name == "open" {
				assert.NoError(t, err, id)
			} else {
				assert.ErrorContains(t, err, "AccessDenied", id)
			}
		}
	}
	stranger := secretsmanager.New(node.As(t, node.CreateAccount("stranger")).Session())
	assert.Error(t, call(stranger.GetSecretValue(&secretsmanager.GetSecretValueInput{SecretId: new(arns["open"])})).err)
}
