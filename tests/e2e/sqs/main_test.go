package sqs

import (
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func TestSQS(t *testing.T) {
	node := cloud.Start(t, cloud.Options{Binary: binary, Env: []string{"SPINIFEX_QUOTA_MODE=enforce"}})
	t.Run("Running", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *cloud.Node){
			"Tour":           tour,
			"Errors":         badRequests,
			"LargeMessages":  largeMessages,
			"FIFO":           fifoOrder,
			"AcrossAccounts": acrossAccounts,
			"Permissions":    identityPolicies,
			"Encryption":     encryption,
			"Quota":          queueQuota,
			"QueryProtocol":  queryProtocol,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, node.As(t, node.CreateAccount(name)))
			})
		}
	})
	t.Run("RestartAndRestore", func(t *testing.T) { restartAndRestore(t, node) })
}

// client adds shorthands for calls that must succeed to the SDK's client, which verifies the digests of bodies.
type client struct {
	*sqs.SQS
	t *testing.T
}

func newClient(t *testing.T, s *session.Session) client { return client{sqs.New(s), t} }

// pairs returns the map of alternating names and values.
func pairs(namesAndValues ...string) map[string]*string {
	values := map[string]*string{}
	for i := 0; i < len(namesAndValues); i += 2 {
		values[namesAndValues[i]] = &namesAndValues[i+1]
	}
	return values
}

func (c client) create(name string, attributes ...string) *string {
	c.t.Helper()
	out, err := c.CreateQueue(&sqs.CreateQueueInput{QueueName: &name, Attributes: pairs(attributes...)})
	require.NoError(c.t, err)
	return out.QueueUrl
}

func (c client) set(url *string, attributes ...string) {
	c.t.Helper()
	_, err := c.SetQueueAttributes(&sqs.SetQueueAttributesInput{QueueUrl: url, Attributes: pairs(attributes...)})
	require.NoError(c.t, err)
}

func (c client) attribute(url *string, name string) string {
	c.t.Helper()
	out, err := c.GetQueueAttributes(&sqs.GetQueueAttributesInput{QueueUrl: url, AttributeNames: []*string{&name}})
	require.NoError(c.t, err)
	return aws.StringValue(out.Attributes[name])
}

func (c client) trySend(url *string, body string) error {
	_, err := c.SendMessage(&sqs.SendMessageInput{QueueUrl: url, MessageBody: &body})
	return err
}

func (c client) send(url *string, bodies ...string) {
	c.t.Helper()
	for _, body := range bodies {
		require.NoError(c.t, c.trySend(url, body))
	}
}

// receive returns up to ten messages with all their attributes, and hides them for some seconds.
func (c client) receive(url *string, visibility int64) []*sqs.Message {
	c.t.Helper()
	all := aws.StringSlice([]string{"All"})
	out, err := c.ReceiveMessage(&sqs.ReceiveMessageInput{
		QueueUrl: url, MaxNumberOfMessages: aws.Int64(10), VisibilityTimeout: &visibility,
		MessageSystemAttributeNames: all, MessageAttributeNames: all,
	})
	require.NoError(c.t, err)
	return out.Messages
}

func (c client) remove(url *string, messages ...*sqs.Message) {
	c.t.Helper()
	for _, m := range messages {
		_, err := c.DeleteMessage(&sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: m.ReceiptHandle})
		require.NoError(c.t, err)
	}
}

// drain receives and deletes all visible messages, and returns their bodies.
func (c client) drain(url *string) []string {
	c.t.Helper()
	var all []string
	for messages := c.receive(url, 60); len(messages) > 0; messages = c.receive(url, 60) {
		all = append(all, bodiesOf(messages)...)
		c.remove(url, messages...)
	}
	return all
}

func bodiesOf(messages []*sqs.Message) []string {
	var bodies []string
	for _, m := range messages {
		bodies = append(bodies, *m.Body)
	}
	return bodies
}

func redriveTo(arn string) string { return `{"deadLetterTargetArn":"` + arn + `","maxReceiveCount":1}` }

// errorOf drops the output of a call.
func errorOf[T any](_ T, err error) error { return err }

func assertCode(t *testing.T, want string, err error) {
	t.Helper()
	var failure awserr.Error
	if assert.ErrorAs(t, err, &failure, "want %s", want) {
		assert.Equal(t, want, failure.Code(), failure.Message())
	}
}
