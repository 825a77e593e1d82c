package sqs

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/cloudtrail"
	tagging "github.com/aws/aws-sdk-go/service/resourcegroupstaggingapi"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	service "github.com/mulgadc/spinifex/domains/sqs"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// tour calls every operation, and checks each response against AWS's model.
func tour(t *testing.T, node *cloud.Node) {
	var operations []string
	for _, op := range service.Module().Operations {
		operations = append(operations, op.Name)
	}
	require.Len(t, operations, 23)
	c := newClient(t, node.CheckedSession(t, "sqs", operations...))

	dead := c.create("dead")
	deadARN := c.attribute(dead, "QueueArn")
	url := c.create("orders", "VisibilityTimeout", "45", "RedrivePolicy", redriveTo(deadARN))
	assert.Equal(t, node.Endpoint()+"/"+node.Account+"/orders", *url)
	assert.Equal(t, "arn:aws:sqs:us-east-1:"+node.Account+":dead", deadARN)

	tourListings(c, url, dead)
	tourTags(c, node, url)
	tourPermissions(c, url)
	tourMessages(c, url)
	tourMoveTasks(c, url, dead)

	c.send(url, "purged")
	require.NoError(t, errorOf(c.PurgeQueue(&sqs.PurgeQueueInput{QueueUrl: url})))
	assert.Empty(t, c.receive(url, 0))
	assertCode(t, sqs.ErrCodePurgeQueueInProgress, errorOf(c.PurgeQueue(&sqs.PurgeQueueInput{QueueUrl: url})))
	require.NoError(t, errorOf(c.DeleteQueue(&sqs.DeleteQueueInput{QueueUrl: url})))
	assertCode(t, sqs.ErrCodeQueueDoesNotExist, c.trySend(url, "late"))
	_, err := c.CreateQueue(&sqs.CreateQueueInput{QueueName: new("orders")})
	assertCode(t, sqs.ErrCodeQueueDeletedRecently, err)

	testkit.Eventually(t, 10*time.Second, func() (bool, string) {
		out, err := cloudtrail.New(node.Session()).LookupEvents(&cloudtrail.LookupEventsInput{})
		require.NoError(t, err)
		var names string
		for _, event := range out.Events {
			names += *event.EventName + " "
		}
		require.NotContains(t, names, "SendMessage")
		require.NotContains(t, names, "ReceiveMessage")
		return strings.Contains(names, "DeleteQueue"), names
	})
}

func tourListings(c client, url, dead *string) {
	t := c.t
	found, err := c.GetQueueUrl(&sqs.GetQueueUrlInput{QueueName: new("orders")})
	require.NoError(t, err)
	assert.Equal(t, url, found.QueueUrl)
	otherHost := strings.Replace(*url, "127.0.0.1", "localhost", 1)
	assert.Equal(t, "45", c.attribute(&otherHost, "VisibilityTimeout"))
	c.set(url, "VisibilityTimeout", "50")
	assert.Equal(t, "50", c.attribute(url, "VisibilityTimeout"))

	var pages [][]*string
	collect := func(page *sqs.ListQueuesOutput, _ bool) bool {
		pages = append(pages, page.QueueUrls)
		return true
	}
	require.NoError(t, c.ListQueuesPages(&sqs.ListQueuesInput{MaxResults: aws.Int64(1)}, collect))
	assert.Equal(t, [][]*string{{dead}, {url}}, pages)
	sources, err := c.ListDeadLetterSourceQueues(&sqs.ListDeadLetterSourceQueuesInput{QueueUrl: dead})
	require.NoError(t, err)
	assert.Equal(t, []*string{url}, sources.QueueUrls)
}

func tourTags(c client, node *cloud.Node, url *string) {
	t := c.t
	require.NoError(t, errorOf(c.TagQueue(&sqs.TagQueueInput{QueueUrl: url, Tags: pairs("team", "web", "old", "1")})))
	require.NoError(t, errorOf(c.UntagQueue(&sqs.UntagQueueInput{QueueUrl: url, TagKeys: []*string{new("old")}})))
	tags, err := c.ListQueueTags(&sqs.ListQueueTagsInput{QueueUrl: url})
	require.NoError(t, err)
	assert.Equal(t, pairs("team", "web"), tags.Tags)

	filter := &tagging.GetResourcesInput{ResourceTypeFilters: []*string{new("sqs")}}
	tagged, err := tagging.New(node.Session()).GetResources(filter)
	require.NoError(t, err)
	require.Len(t, tagged.ResourceTagMappingList, 1)
	assert.Equal(t, c.attribute(url, "QueueArn"), *tagged.ResourceTagMappingList[0].ResourceARN)
}

func tourPermissions(c client, url *string) {
	t := c.t
	require.NoError(t, errorOf(c.AddPermission(&sqs.AddPermissionInput{
		QueueUrl: url, Label: new("partner"),
		AWSAccountIds: []*string{new("111122223333")}, Actions: []*string{new("SendMessage")},
	})))
	assert.Contains(t, c.attribute(url, "Policy"), `"arn:aws:iam::111122223333:root"`)
	require.NoError(t, errorOf(c.RemovePermission(&sqs.RemovePermissionInput{QueueUrl: url, Label: new("partner")})))
	assert.Empty(t, c.attribute(url, "Policy"))
}

func tourMessages(c client, url *string) {
	t := c.t
	attributes := map[string]*sqs.MessageAttributeValue{
		"count": {DataType: new("Number"), StringValue: new("3")},
		"image": {DataType: new("Binary.png"), BinaryValue: []byte{0, 1, 255}},
	}
	const body = "<ünïcode & \"quotes\">\r\n😀"
	sent, err := c.SendMessage(&sqs.SendMessageInput{
		QueueUrl: url, MessageBody: new(body), MessageAttributes: attributes,
	})
	require.NoError(t, err)
	messages := c.receive(url, 60)
	require.Equal(t, []string{body}, bodiesOf(messages))
	assert.Equal(t, sent.MessageId, messages[0].MessageId)
	assert.Equal(t, attributes, messages[0].MessageAttributes)
	assert.Equal(t, sent.MD5OfMessageAttributes, messages[0].MD5OfMessageAttributes)
	assert.Equal(t, "1", *messages[0].Attributes["ApproximateReceiveCount"])
	require.NoError(t, errorOf(c.ChangeMessageVisibility(&sqs.ChangeMessageVisibilityInput{
		QueueUrl: url, ReceiptHandle: messages[0].ReceiptHandle, VisibilityTimeout: aws.Int64(120),
	})))
	assert.Equal(t, "1", c.attribute(url, "ApproximateNumberOfMessagesNotVisible"))
	c.remove(url, messages...)

	entries := []*sqs.SendMessageBatchRequestEntry{
		{Id: new("bad"), MessageBody: new("\x00")},
		{Id: new("later"), MessageBody: new("delayed"), DelaySeconds: aws.Int64(1)},
	}
	batch, err := c.SendMessageBatch(&sqs.SendMessageBatchInput{QueueUrl: url, Entries: entries})
	require.NoError(t, err)
	require.Len(t, batch.Failed, 1)
	assert.Equal(t, sqs.ErrCodeInvalidMessageContents, *batch.Failed[0].Code)
	polled, err := c.ReceiveMessage(&sqs.ReceiveMessageInput{QueueUrl: url, WaitTimeSeconds: aws.Int64(20)})
	require.NoError(t, err)
	require.Equal(t, []string{"delayed"}, bodiesOf(polled.Messages))

	receipt := polled.Messages[0].ReceiptHandle
	changed, err := c.ChangeMessageVisibilityBatch(&sqs.ChangeMessageVisibilityBatchInput{
		QueueUrl: url,
		Entries: []*sqs.ChangeMessageVisibilityBatchRequestEntry{
			{Id: new("long"), ReceiptHandle: receipt, VisibilityTimeout: aws.Int64(50_000)},
			{Id: new("good"), ReceiptHandle: receipt, VisibilityTimeout: aws.Int64(100)},
		},
	})
	require.NoError(t, err)
	assert.Equal(t, []*sqs.ChangeMessageVisibilityBatchResultEntry{{Id: new("good")}}, changed.Successful)
	deleted, err := c.DeleteMessageBatch(&sqs.DeleteMessageBatchInput{
		QueueUrl: url,
		Entries: []*sqs.DeleteMessageBatchRequestEntry{
			{Id: new("bad"), ReceiptHandle: new("nonsense")},
			{Id: new("good"), ReceiptHandle: receipt},
		},
	})
	require.NoError(t, err)
	require.Len(t, deleted.Failed, 1)
	assert.Equal(t, sqs.ErrCodeReceiptHandleIsInvalid, *deleted.Failed[0].Code)
	assert.Equal(t, "0", c.attribute(url, "ApproximateNumberOfMessagesNotVisible"))
}

// deadLetter sends messages to a queue whose maxReceiveCount is 1, and lets them fail.
func (c client) deadLetter(url *string, bodies ...string) {
	c.t.Helper()
	c.send(url, bodies...)
	require.ElementsMatch(c.t, bodies, bodiesOf(c.receive(url, 0)))
	require.Empty(c.t, c.receive(url, 0))
}

// awaitTask waits until the newest move task of a queue has a status.
func (c client) awaitTask(arn, status string) (task *sqs.ListMessageMoveTasksResultEntry) {
	c.t.Helper()
	testkit.Eventually(c.t, 90*time.Second, func() (bool, string) {
		out, err := c.ListMessageMoveTasks(&sqs.ListMessageMoveTasksInput{SourceArn: &arn})
		require.NoError(c.t, err)
		require.Len(c.t, out.Results, 1)
		task = out.Results[0]
		require.True(c.t, status == "FAILED" || *task.Status != "FAILED", task.String())
		return *task.Status == status, task.String()
	})
	return task
}

func tourMoveTasks(c client, url, dead *string) {
	t := c.t
	bodies := strings.Split("abcdefghij", "")
	c.deadLetter(url, bodies...)
	arn := c.attribute(dead, "QueueArn")
	assert.Equal(t, c.attribute(url, "QueueArn"), *c.receive(dead, 0)[0].Attributes["DeadLetterQueueSourceArn"])

	slow := &sqs.StartMessageMoveTaskInput{SourceArn: &arn, MaxNumberOfMessagesPerSecond: aws.Int64(1)}
	started, err := c.StartMessageMoveTask(slow)
	require.NoError(t, err)
	_, err = c.CancelMessageMoveTask(&sqs.CancelMessageMoveTaskInput{TaskHandle: started.TaskHandle})
	require.NoError(t, err)
	moved := *c.awaitTask(arn, "CANCELLED").ApproximateNumberOfMessagesMoved

	require.NoError(t, errorOf(c.StartMessageMoveTask(&sqs.StartMessageMoveTaskInput{SourceArn: &arn})))
	moved += *c.awaitTask(arn, "COMPLETED").ApproximateNumberOfMessagesMoved
	assert.EqualValues(t, len(bodies), moved)
	assert.ElementsMatch(t, bodies, c.drain(url))
	assert.Empty(t, c.drain(dead))
}
