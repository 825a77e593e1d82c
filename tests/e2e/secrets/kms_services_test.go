package secrets

import (
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/kms"
	sm "github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

func encryptionSDK(t *testing.T, node *cloud.Node) {
	python := filepath.Join(filepath.Dir(cloud.Tool(t, "encryption-sdk")), "../encryption-sdk/bin/python")
	c := kms.New(node.Session())
	const script = "%q testdata/encryption_sdk.py %s %s"
	ran := node.Shell(fmt.Sprintf(script, python, *newKey(t, c), *newKey(t, c)))
	require.Zero(t, ran.Status, ran.Stderr)
	assert.JSONEq(t, `{"each key": [true, true], "discovery": true, "changed context": false}`, ran.Stdout)
}

func setKeyEnabled(t *testing.T, c *kms.KMS, key *string, enabled bool) {
	t.Helper()
	if enabled {
		call(c.EnableKey(&kms.EnableKeyInput{KeyId: key})).ok(t)
	} else {
		call(c.DisableKey(&kms.DisableKeyInput{KeyId: key})).ok(t)
	}
}

func secretValue(c *sm.SecretsManager, id *string, stage string) result[*sm.GetSecretValueOutput] {
	return call(c.GetSecretValue(&sm.GetSecretValueInput{SecretId: id, VersionStage: &stage}))
}

func keyedSecrets(t *testing.T, node *cloud.Node) {
	keys := kms.New(node.Session())
	c := sm.New(node.CheckedSession(t, "secretsmanager"))
	key := newKey(t, keys)
	name := new("keyed")
	token := strings.Repeat("1", 32)
	create := &sm.CreateSecretInput{Name: name, SecretString: new("one"), ClientRequestToken: &token}
	call(c.CreateSecret(create.SetKmsKeyId("alias/missing"))).fails(t, "EncryptionFailure")
	arn := call(c.CreateSecret(create.SetKmsKeyId(*key))).ok(t).ARN
	assert.Equal(t, arn, call(c.CreateSecret(create)).ok(t).ARN)
	call(c.CreateSecret(create.SetSecretString("other"))).fails(t, "ResourceExistsException")
	assert.Equal(t, key, call(c.DescribeSecret(&sm.DescribeSecretInput{SecretId: name})).ok(t).KmsKeyId)
	put := &sm.PutSecretValueInput{SecretId: name, SecretString: new("two")}
	call(c.PutSecretValue(put)).ok(t)
	batch := func() map[string]string {
		return outcomes(call(c.BatchGetSecretValue(&batchInput{SecretIdList: list(*name)})).ok(t))
	}
	readable := batch()

	setKeyEnabled(t, keys, key, false)
	secretValue(c, name, "AWSCURRENT").fails(t, "DecryptionFailure")
	call(c.PutSecretValue(put)).fails(t, "EncryptionFailure")
	assert.Equal(t, map[string]string{*name: "DecryptionFailure"}, batch())
	setKeyEnabled(t, keys, key, true)
	assert.Equal(t, "two", *secretValue(c, name, "AWSCURRENT").ok(t).SecretString)
	assert.Equal(t, readable, batch())
	assert.Len(t, call(c.BatchGetSecretValue(&batchInput{SecretIdList: list(*name)})).ok(t).SecretValues, 1)

	readerARN, readerNode := newUser(t, node, "reader", false)
	reader := sm.New(readerNode.Session())
	policy := statement("Allow", readerARN, "GetSecretValue")
	call(c.PutResourcePolicy(&sm.PutResourcePolicyInput{SecretId: name, ResourcePolicy: policy})).ok(t)
	secretValue(reader, name, "AWSCURRENT").fails(t, "Access to KMS is not allowed")
	putKeyPolicy(t, keys, key, keyStatement("Allow", node.Account, "*", ""), keyStatement("Allow", readerARN, "Decrypt",
		`"StringEquals":{"kms:ViaService":"secretsmanager.us-east-1.amazonaws.com",`+
			`"kms:EncryptionContext:SecretARN":"`+*arn+`"}`))
	secretValue(reader, name, "AWSCURRENT").ok(t)
	blob := encrypt(keys, key, "SecretARN", *arn).ok(t).CiphertextBlob
	decrypt(kms.New(readerNode.Session()), blob, "SecretARN", *arn).fails(t, denied)

	// Changing the key moves the labelled versions, also to and from the default key.
	for _, next := range []*string{new("alias/aws/secretsmanager"), newKey(t, keys)} {
		call(c.UpdateSecret(&sm.UpdateSecretInput{SecretId: name, KmsKeyId: next})).ok(t)
		setKeyEnabled(t, keys, key, false)
		assert.Equal(t, "one", *secretValue(c, name, "AWSPREVIOUS").ok(t).SecretString)
	}
	last := call(c.DescribeSecret(&sm.DescribeSecretInput{SecretId: name})).ok(t).KmsKeyId
	setKeyEnabled(t, keys, last, false)
	secretValue(c, name, "AWSPREVIOUS").fails(t, "DecryptionFailure")
}

func keyedSecretsAcrossAccounts(t *testing.T, node *cloud.Node) {
	keys := kms.New(node.Session())
	owner := sm.New(node.Session())
	partnerNode := node.As(t, node.CreateAccount("keyed-partner"))
	partner := sm.New(partnerNode.Session())
	key := newKey(t, keys)
	call(keys.CreateAlias(&kms.CreateAliasInput{AliasName: new("alias/shared"), TargetKeyId: key})).ok(t)
	arn := call(owner.CreateSecret(&sm.CreateSecretInput{
		Name: new("shared"), SecretString: new("one"), KmsKeyId: new("alias/shared"),
	})).ok(t).ARN
	policy := statement("Allow", partnerNode.Account, "*")
	call(owner.PutResourcePolicy(&sm.PutResourcePolicyInput{SecretId: arn, ResourcePolicy: policy})).ok(t)
	secretValue(partner, arn, "AWSCURRENT").fails(t, "Access to KMS is not allowed")

	putKeyPolicy(t, keys, key,
		keyStatement("Allow", node.Account, "*", ""), keyStatement("Allow", partnerNode.Account, "*", ""))
	assert.Equal(t, "one", *secretValue(partner, arn, "AWSCURRENT").ok(t).SecretString)
	call(partner.PutSecretValue(&sm.PutSecretValueInput{SecretId: arn, SecretString: new("two")})).ok(t)
	assert.Equal(t, "two", *secretValue(owner, arn, "AWSCURRENT").ok(t).SecretString)
}

func keyedParameters(t *testing.T, node *cloud.Node) {
	keys := kms.New(node.Session())
	c := ssm.New(node.CheckedSession(t, "ssm"))
	key := newKey(t, keys)
	put := func(name, value, kind, keyID string) result[*ssm.PutParameterOutput] {
		return call(c.PutParameter(&ssm.PutParameterInput{
			Name: &name, Value: &value, Type: &kind, KeyId: &keyID, Tier: new("Intelligent-Tiering"),
		}))
	}
	get := func(name string, decrypt bool) result[*ssm.GetParameterOutput] {
		return call(c.GetParameter(&ssm.GetParameterInput{Name: &name, WithDecryption: &decrypt}))
	}
	put("/keyed/plain", "x", "String", *key).fails(t, "SecureString")
	put("/keyed/lost", "x", "SecureString", "alias/missing").fails(t, "InvalidKeyId")
	values := map[string]string{"/keyed/standard": "small", "/keyed/advanced": strings.Repeat("x", 8192)}
	for name, value := range values {
		put(name, value, "SecureString", *key).ok(t)
		setKeyEnabled(t, keys, key, false)
		get(name, true).fails(t, "InvalidKeyId")
		call(c.GetParameters(&ssm.GetParametersInput{Names: list(name), WithDecryption: new(true)})).
			fails(t, "InvalidKeyId")
		assert.NotEqual(t, value, *get(name, false).ok(t).Parameter.Value)
		setKeyEnabled(t, keys, key, true)
		assert.Equal(t, value, *get(name, true).ok(t).Parameter.Value)
	}
	byPath := &ssm.GetParametersByPathInput{Path: new("/keyed"), WithDecryption: new(true)}
	assert.Equal(t, "small", *call(c.GetParametersByPath(byPath)).ok(t).Parameters[1].Value)
	assert.Equal(t, key, call(c.DescribeParameters(&ssm.DescribeParametersInput{})).ok(t).Parameters[0].KeyId)

	// As in AWS, the undecrypted value of a standard parameter is a KMS ciphertext.
	stored := get("/keyed/standard", false).ok(t).Parameter
	blob := call(base64.StdEncoding.DecodeString(*stored.Value)).ok(t)
	assert.Equal(t, "small", string(decrypt(keys, blob, "PARAMETER_ARN", *stored.ARN).ok(t).Plaintext))

	managed := describeKey(t, keys, new("alias/aws/ssm")).Arn
	put("/managed", "by ARN", "SecureString", *managed).ok(t)
	assert.Equal(t, "by ARN", *get("/managed", true).ok(t).Parameter.Value)

	putKeyPolicy(t, keys, key, keyStatement("Allow", node.Account, "PutKeyPolicy", ""))
	get("/keyed/standard", true).fails(t, denied)
}
