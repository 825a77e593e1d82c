package secrets

import (
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/internal/cloud"
)

func secretVersions(t *testing.T, node *cloud.Node) {
	c, id := secretsmanager.New(node.CheckedSession(t, "secretsmanager", api.Operations()...)), new("app/token")
	get := func(stage string) result[*secretsmanager.GetSecretValueOutput] {
		return call(c.GetSecretValue(&secretsmanager.GetSecretValueInput{SecretId: id, VersionStage: &stage}))
	}
	create := &secretsmanager.CreateSecretInput{Name: id, SecretString: new("één\r\n"), ClientRequestToken: new(strings.Repeat("a", 32))}
	first := call(c.CreateSecret(create)).ok(t)
	assert.Equal(t, first, call(c.CreateSecret(create)).ok(t), "a retry")
	call(c.CreateSecret(&secretsmanager.CreateSecretInput{Name: id})).fails(t, "ResourceExistsException")
	call(c.CreateSecret(&secretsmanager.CreateSecretInput{Name: new("rds!mine")})).fails(t, "Invalid name")
	call(c.PutSecretValue(&secretsmanager.PutSecretValueInput{SecretId: id, SecretString: new("x"), ClientRequestToken: first.VersionId})).
		fails(t, "ResourceExistsException")
	// The tests of Lambda rotate a secret with a function.
	call(c.RotateSecret(&secretsmanager.RotateSecretInput{SecretId: id})).fails(t, "InvalidRequestException")
	cancelled := call(c.CancelRotateSecret(&secretsmanager.CancelRotateSecretInput{SecretId: id})).ok(t)
	assert.Equal(t, first.ARN, cancelled.ARN)

	next := call(c.PutSecretValue(&secretsmanager.PutSecretValueInput{SecretId: id, SecretBinary: []byte{0, 255}, VersionStages: list("AWSPENDING")})).ok(t)
	assert.Equal(t, first.VersionId, get("AWSCURRENT").ok(t).VersionId)
	move := &secretsmanager.UpdateSecretVersionStageInput{SecretId: id, VersionStage: new("AWSCURRENT"), MoveToVersionId: next.VersionId}
	call(c.UpdateSecretVersionStage(move)).fails(t, "RemoveFromVersionId")
	call(c.UpdateSecretVersionStage(move.SetRemoveFromVersionId(*first.VersionId))).ok(t)
	assert.Equal(t, []byte{0, 255}, get("AWSCURRENT").ok(t).SecretBinary)
	assert.Equal(t, "één\r\n", *get("AWSPREVIOUS").ok(t).SecretString)
	batch := call(c.BatchGetSecretValue(&batchInput{SecretIdList: []*string{id}})).ok(t)
	assert.Equal(t, next.VersionId, batch.SecretValues[0].VersionId)
	call(c.UpdateSecret(&secretsmanager.UpdateSecretInput{SecretId: id, SecretString: new("three"), Description: new("For CI")})).ok(t)
	assert.Len(t, call(c.ListSecretVersionIds(&secretsmanager.ListSecretVersionIdsInput{SecretId: id})).ok(t).Versions, 2)

	tags := []*secretsmanager.Tag{{Key: new("a"), Value: new("1")}, {Key: new("b"), Value: new("2")}}
	call(c.TagResource(&secretsmanager.TagResourceInput{SecretId: id, Tags: tags})).ok(t)
	call(c.UntagResource(&secretsmanager.UntagResourceInput{SecretId: id, TagKeys: list("a")})).ok(t)
	assert.Equal(t, tags[1:], call(c.DescribeSecret(&secretsmanager.DescribeSecretInput{SecretId: id})).ok(t).Tags)
	assert.Nil(t, call(c.GetResourcePolicy(&secretsmanager.GetResourcePolicyInput{SecretId: id})).ok(t).ResourcePolicy)
	secretPolicies(t, node, c)

	call(c.CreateSecret(&secretsmanager.CreateSecretInput{Name: new("app/empty")})).ok(t)
	names := func(key string, values ...string) (all []string) {
		require.NoError(t, c.ListSecretsPages(&secretsmanager.ListSecretsInput{
			MaxResults: new(int64(1)), SortOrder: new("desc"), Filters: []*secretsmanager.Filter{{Key: &key, Values: list(values...)}},
		}, func(page *secretsmanager.ListSecretsOutput, _ bool) bool {
			all = append(all, *page.SecretList[0].Name)
			return true
		}))
		return all
	}
	assert.Equal(t, []string{"app/empty", "app/token"}, names("name", "app/"))
	assert.Equal(t, []string{"app/token"}, names("description", "for"))
	assert.Equal(t, []string{"app/empty"}, names("tag-key", "!b"))

	call(c.DeleteSecret(&secretsmanager.DeleteSecretInput{SecretId: id})).ok(t)
	get("AWSCURRENT").fails(t, "marked for deletion")
	call(c.CreateSecret(create)).fails(t, "scheduled for deletion")
	call(c.RestoreSecret(&secretsmanager.RestoreSecretInput{SecretId: id})).ok(t)
	assert.Equal(t, "three", *get("AWSCURRENT").ok(t).SecretString)
	for range 2 {
		call(c.DeleteSecret(&secretsmanager.DeleteSecretInput{SecretId: id, ForceDeleteWithoutRecovery: new(true)})).ok(t)
	}
	call(c.CreateSecret(create)).ok(t)
	call(c.DescribeSecret(&secretsmanager.DescribeSecretInput{SecretId: first.ARN})).fails(t, "ResourceNotFoundException")

	assert.Regexp(t, `^([a-z]9|9[a-z])$`, *call(c.GetRandomPassword(&secretsmanager.GetRandomPasswordInput{
		PasswordLength: new(int64(2)), ExcludeUppercase: new(true), ExcludePunctuation: new(true), ExcludeCharacters: new("012345678"),
	})).ok(t).RandomPassword)
}

// secretBounds fills a secret with the largest values: deprecated versions make room, labelled ones never do.
func secretBounds(t *testing.T, node *cloud.Node) {
	c := secretsmanager.New(node.Session())
	put := &secretsmanager.PutSecretValueInput{SecretId: new("large"), SecretBinary: make([]byte, 64<<10)}
	call(c.CreateSecret(&secretsmanager.CreateSecretInput{Name: put.SecretId})).ok(t)
	for i := range 12 {
		if i >= 6 {
			put.VersionStages = list(strconv.Itoa(i))
		}
		call(c.PutSecretValue(put)).ok(t)
	}
	call(c.PutSecretValue(put.SetVersionStages(list("more")))).fails(t, "LimitExceededException")
	assert.Len(t, call(c.DescribeSecret(&secretsmanager.DescribeSecretInput{SecretId: put.SecretId})).ok(t).VersionIdsToStages, 8)
}
