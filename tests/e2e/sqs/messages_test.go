package sqs

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

func badRequests(t *testing.T, node *cloud.Node) {
	c := newClient(t, node.CheckedSession(t, "sqs"))
	url, other := c.create("small", "MaximumMessageSize", "1024"), c.create("other")
	c.send(url, "kept")
	c.send(other, "foreign")

	assertCode(t, "InvalidParameterValue", c.trySend(url, strings.Repeat("x", 1025)))
	assertCode(t, sqs.ErrCodeInvalidMessageContents, c.trySend(url, "bell\a"))
	assertCode(t, sqs.ErrCodeQueueDoesNotExist, c.trySend(new(*url+"-missing"), "x"))
	for _, receipt := range []*string{new("nonsense"), c.receive(other, 60)[0].ReceiptHandle} {
		_, err := c.DeleteMessage(&sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: receipt})
		assertCode(t, sqs.ErrCodeReceiptHandleIsInvalid, err)
	}
	sendBatch := func(body string, ids ...string) error {
		in := &sqs.SendMessageBatchInput{QueueUrl: url, Entries: []*sqs.SendMessageBatchRequestEntry{}}
		for _, id := range ids {
			in.Entries = append(in.Entries, &sqs.SendMessageBatchRequestEntry{Id: &id, MessageBody: &body})
		}
		return errorOf(c.SendMessageBatch(in))
	}
	assertCode(t, sqs.ErrCodeEmptyBatchRequest, sendBatch("x"))
	assertCode(t, sqs.ErrCodeTooManyEntriesInBatchRequest, sendBatch("x", strings.Split("abcdefghijk", "")...))
	assertCode(t, sqs.ErrCodeBatchEntryIdsNotDistinct, sendBatch("x", "a", "a"))
	assertCode(t, sqs.ErrCodeInvalidBatchEntryId, sendBatch("x", "a b"))
	assertCode(t, sqs.ErrCodeBatchRequestTooLong, sendBatch(strings.Repeat("x", 600_000), "a", "b"))
	_, err := c.CreateQueue(&sqs.CreateQueueInput{
		QueueName: new("small"), Attributes: pairs("MaximumMessageSize", "2048"),
	})
	assertCode(t, sqs.ErrCodeQueueNameExists, err)
	_, err = c.GetQueueAttributes(&sqs.GetQueueAttributesInput{QueueUrl: url, AttributeNames: []*string{new("Colour")}})
	assertCode(t, sqs.ErrCodeInvalidAttributeName, err)
	assert.Equal(t, []string{"kept"}, c.drain(url))
}

// largeMessages sends the largest messages, of a character that JSON escapes to six bytes.
func largeMessages(t *testing.T, node *cloud.Node) {
	c := newClient(t, node.Session())
	url := c.create("large")
	body := strings.Repeat("<", 1<<20)
	c.send(url, body, body)
	assertCode(t, "InvalidParameterValue", c.trySend(url, body+"<"))
	require.Len(t, c.receive(url, 0), 1, "a response has at most 1 MiB of messages")
	received := c.drain(url)
	assert.True(t, len(received) == 2 && received[0] == body && received[1] == body)
}

func fifoOrder(t *testing.T, node *cloud.Node) {
	c := newClient(t, node.CheckedSession(t, "sqs"))
	url := c.create("jobs.fifo", "FifoQueue", "true", "ContentBasedDeduplication", "true")
	send := func(group, body string) *sqs.SendMessageOutput {
		out, err := c.SendMessage(&sqs.SendMessageInput{QueueUrl: url, MessageBody: &body, MessageGroupId: &group})
		require.NoError(t, err)
		return out
	}
	first := send("a", "a0")
	var rest []string
	for i := 1; i <= 12; i++ {
		rest = append(rest, fmt.Sprint("a", i))
		assert.Greater(t, *send("a", rest[i-1]).SequenceNumber, *first.SequenceNumber)
	}
	assert.Equal(t, first.MessageId, send("a", "a0").MessageId)
	assertCode(t, "MissingParameter", c.trySend(url, "no group"))

	held, err := c.ReceiveMessage(&sqs.ReceiveMessageInput{QueueUrl: url, VisibilityTimeout: aws.Int64(60)})
	require.NoError(t, err)
	require.Equal(t, []string{"a0"}, bodiesOf(held.Messages))
	send("b", "b0")
	assert.Equal(t, []string{"b0"}, c.drain(url), "group a waits for its first message")
	c.remove(url, held.Messages...)
	assert.Equal(t, rest, c.drain(url))
}

// queryProtocol uses the distribution's boto3, which on Debian 12 predates the JSON protocol, and raw requests.
func queryProtocol(t *testing.T, node *cloud.Node) {
	runScript(t, node, "/usr/bin/python3 testdata/boto3_client.py "+node.Endpoint())

	c := newClient(t, node.Session())
	url := c.create("legacy")
	const form = "application/x-www-form-urlencoded"
	path := "/" + node.Account + "/legacy"
	sent := node.Send("sqs", http.MethodPost, path, form, "Action=SendMessage&Version=2012-11-05&MessageBody=a+%26+b")
	require.Equal(t, http.StatusOK, sent.Status, sent.Body)
	assert.Contains(t, sent.Body, "<MD5OfMessageBody>")
	assert.Equal(t, []string{"a & b"}, c.drain(url))
	missing := node.Send("sqs", http.MethodPost, path+"-missing", form, "Action=ReceiveMessage&Version=2012-11-05")
	assert.Contains(t, missing.Body, "<Code>AWS.SimpleQueueService.NonExistentQueue</Code>")
}

// runScript runs a shell script with the node's credentials, and expects it to succeed.
func runScript(t *testing.T, node *cloud.Node, script string) {
	t.Helper()
	ran := node.Shell("set -e; export AWS_EC2_METADATA_DISABLED=true; " + script)
	require.Zero(t, ran.Status, "%s\n%s%s", script, ran.Stdout, ran.Stderr)
}
