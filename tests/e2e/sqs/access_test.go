package sqs

import (
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/kms"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func policyOf(statements string) string {
	return `{"Version":"2012-10-17","Statement":[` + statements + `]}`
}

// newUser returns the client of a new user who has some policy statements.
func newUser(t *testing.T, node *cloud.Node, name, statements string) client {
	t.Helper()
	users := iam.New(node.Session())
	require.NoError(t, errorOf(users.CreateUser(&iam.CreateUserInput{UserName: &name})))
	require.NoError(t, errorOf(users.PutUserPolicy(&iam.PutUserPolicyInput{
		UserName: &name, PolicyName: new("test"), PolicyDocument: new(policyOf(statements)),
	})))
	created, err := users.CreateAccessKey(&iam.CreateAccessKeyInput{UserName: &name})
	require.NoError(t, err)
	key := cloud.Key{ID: *created.AccessKey.AccessKeyId, Secret: *created.AccessKey.SecretAccessKey}
	return newClient(t, node.As(t, key).Session())
}

func acrossAccounts(t *testing.T, node *cloud.Node) {
	owner := newClient(t, node.Session())
	partnerKey := node.CreateAccount("partner")
	partner := newClient(t, node.As(t, partnerKey).Session())
	url := owner.create("shared")
	assert.ErrorContains(t, partner.trySend(url, "denied"), "AccessDenied")

	require.NoError(t, errorOf(owner.AddPermission(&sqs.AddPermissionInput{
		QueueUrl: url, Label: new("partner"), AWSAccountIds: []*string{&partnerKey.Account},
		Actions: []*string{new("SendMessage"), new("GetQueueUrl")},
	})))
	found, err := partner.GetQueueUrl(&sqs.GetQueueUrlInput{
		QueueName: new("shared"), QueueOwnerAWSAccountId: &node.Account,
	})
	require.NoError(t, err)
	partner.send(found.QueueUrl, "single")
	entries := []*sqs.SendMessageBatchRequestEntry{{Id: new("1"), MessageBody: new("batch")}}
	require.NoError(t, errorOf(partner.SendMessageBatch(&sqs.SendMessageBatchInput{QueueUrl: url, Entries: entries})))
	assert.ErrorContains(t, errorOf(partner.ReceiveMessage(&sqs.ReceiveMessageInput{QueueUrl: url})), "AccessDenied")

	// Even a policy that allows everything leaves the queue's administration to its owner.
	owner.set(url, "Policy", policyOf(`{"Effect":"Allow","Principal":"*","Action":"sqs:*","Resource":"*"}`))
	assert.ElementsMatch(t, []string{"single", "batch"}, partner.drain(url))
	assert.ErrorContains(t, errorOf(partner.DeleteQueue(&sqs.DeleteQueueInput{QueueUrl: url})), "AccessDenied")
	_, err = partner.TagQueue(&sqs.TagQueueInput{QueueUrl: url, Tags: pairs("a", "b")})
	assert.ErrorContains(t, err, "AccessDenied")

	owner.set(url, "Policy", "")
	assert.ErrorContains(t, partner.trySend(url, "denied"), "AccessDenied")
}

func identityPolicies(t *testing.T, node *cloud.Node) {
	admin := newClient(t, node.Session())
	dead := admin.create("dead")
	deadARN := admin.attribute(dead, "QueueArn")
	open, closed := admin.create("open"), admin.create("closed", "RedrivePolicy", redriveTo(deadARN))
	require.NoError(t, errorOf(admin.TagQueue(&sqs.TagQueueInput{QueueUrl: open, Tags: pairs("Team", "web")})))
	user := newUser(t, node, "ann", fmt.Sprintf(`{"Effect":"Allow","Action":"sqs:*","Resource":%q},
		{"Effect":"Allow","Action":"sqs:SendMessage","Resource":"*",
		"Condition":{"StringEquals":{"aws:ResourceTag/Team":"web"}}}`, deadARN))
	user.send(open, "allowed")
	assert.ErrorContains(t, user.trySend(closed, "denied"), "AccessDenied")

	// A move task cannot send where its caller cannot.
	admin.deadLetter(closed, "failed")
	start := &sqs.StartMessageMoveTaskInput{SourceArn: &deadARN}
	require.NoError(t, errorOf(user.StartMessageMoveTask(start)))
	assert.Contains(t, *user.awaitTask(deadARN, "FAILED").FailureReason, "AccessDenied")
	start.DestinationArn = new(admin.attribute(closed, "QueueArn"))
	assert.ErrorContains(t, errorOf(user.StartMessageMoveTask(start)), "AccessDenied")
	start.DestinationArn = new(admin.attribute(open, "QueueArn"))
	require.NoError(t, errorOf(user.StartMessageMoveTask(start)))
	user.awaitTask(deadARN, "COMPLETED")
	assert.ElementsMatch(t, []string{"allowed", "failed"}, admin.drain(open))
}

func encryption(t *testing.T, node *cloud.Node) {
	admin := newClient(t, node.Session())
	keys := kms.New(node.Session())
	created, err := keys.CreateKey(&kms.CreateKeyInput{})
	require.NoError(t, err)
	key := created.KeyMetadata.KeyId
	url := admin.create("secret", "KmsMasterKeyId", *key)
	admin.send(url, "classified")

	const useQueues = `{"Effect":"Allow","Action":"sqs:*","Resource":"*"}`
	peek := &sqs.ReceiveMessageInput{QueueUrl: url, VisibilityTimeout: new(int64(0))}
	withoutKey := newUser(t, node, "without", useQueues)
	assertCode(t, "KMS.AccessDeniedException", withoutKey.trySend(url, "denied"))
	assertCode(t, "KMS.AccessDeniedException", errorOf(withoutKey.ReceiveMessage(peek)))

	reader := newUser(t, node, "reader", useQueues+`,{"Effect":"Allow","Action":"kms:Decrypt","Resource":"*",
		"Condition":{"StringEquals":{"kms:ViaService":"sqs.us-east-1.amazonaws.com"}}}`)
	require.NoError(t, errorOf(keys.DisableKey(&kms.DisableKeyInput{KeyId: key})))
	assertCode(t, "KMS.DisabledException", errorOf(reader.ReceiveMessage(peek)))
	require.NoError(t, errorOf(keys.EnableKey(&kms.EnableKeyInput{KeyId: key})))
	assert.Equal(t, []string{"classified"}, reader.drain(url))

	managed := admin.create("managed", "KmsMasterKeyId", "alias/aws/sqs")
	withoutKey.send(managed, "for the whole account")
	assert.Equal(t, []string{"for the whole account"}, reader.drain(managed))
}

func queueQuota(t *testing.T, node *cloud.Node) {
	c := newClient(t, node.Session())
	set := node.Spinifex("quota", "set", node.Account, "sqs.queues", "2")
	require.Zero(t, set.Status, set.Stderr)
	first := c.create("first")
	c.create("second")
	createThird := func() error { return errorOf(c.CreateQueue(&sqs.CreateQueueInput{QueueName: new("third")})) }
	assertCode(t, sqs.ErrCodeOverLimit, createThird())
	assert.Equal(t, first, c.create("first"), "repeating a creation needs no quota")
	require.NoError(t, errorOf(c.DeleteQueue(&sqs.DeleteQueueInput{QueueUrl: first})))
	testkit.Eventually(t, 30*time.Second, func() (bool, string) {
		err := createThird()
		return err == nil, fmt.Sprint(err)
	})
}
