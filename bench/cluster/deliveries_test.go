package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/eventbridge"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	bucketName  = "uploads"
	eventSource = "bench"
	queuePolicy = `{"Statement": {"Effect": "Allow", "Action": "sqs:SendMessage", "Resource": "*",
		"Principal": {"Service": ["events.amazonaws.com", "s3.amazonaws.com"]}}}`
)

type queue struct{ url, arn *string }

func createQueue(b *testing.B, n *cloud.Node, name string) queue {
	created := testkit.Must(sqs.New(n.Session()).CreateQueue(&sqs.CreateQueueInput{
		QueueName: &name, Attributes: map[string]*string{"Policy": new(queuePolicy)},
	}))(b)
	return queue{url: created.QueueUrl, arn: new("arn:aws:sqs:us-east-1:" + n.Account + ":" + name)}
}

// expect receives and deletes one batch, and fails unless a message contains the marker.
func (q queue) expect(ctx context.Context, client *sqs.SQS, marker string) error {
	received, err := client.ReceiveMessageWithContext(ctx, &sqs.ReceiveMessageInput{
		QueueUrl: q.url, MaxNumberOfMessages: aws.Int64(10), WaitTimeSeconds: aws.Int64(1),
	})
	if err != nil {
		return err
	}
	found := false
	deletion := &sqs.DeleteMessageBatchInput{QueueUrl: q.url}
	for _, message := range received.Messages {
		found = found || strings.Contains(*message.Body, marker)
		deletion.Entries = append(deletion.Entries, &sqs.DeleteMessageBatchRequestEntry{
			Id: message.MessageId, ReceiptHandle: message.ReceiptHandle,
		})
	}
	if len(deletion.Entries) > 0 {
		if _, err := client.DeleteMessageBatchWithContext(ctx, deletion); err != nil {
			return err
		}
	}
	if !found {
		return errors.New("no new message was delivered")
	}
	return nil
}

// deliveries has a queue for each source of messages: clients, an EventBridge rule and a bucket.
type deliveries struct{ direct, events, uploads queue }

func newS3Client(n *cloud.Node) *s3.S3 {
	return s3.New(n.Session(), aws.NewConfig().WithS3ForcePathStyle(true))
}

func createDeliveries(b *testing.B, n *cloud.Node) deliveries {
	d := deliveries{createQueue(b, n, "direct"), createQueue(b, n, "events"), createQueue(b, n, "uploads")}

	events := eventbridge.New(n.Session())
	rule := new("to-queue")
	pattern := fmt.Sprintf(`{"source": [%q]}`, eventSource)
	testkit.Must(events.PutRule(&eventbridge.PutRuleInput{Name: rule, EventPattern: &pattern}))(b)
	targets := testkit.Must(events.PutTargets(&eventbridge.PutTargetsInput{
		Rule: rule, Targets: []*eventbridge.Target{{Id: new("queue"), Arn: d.events.arn}},
	}))(b)
	require.Empty(b, targets.FailedEntries)

	objects := newS3Client(n)
	testkit.Must(objects.CreateBucket(&s3.CreateBucketInput{Bucket: new(bucketName)}))(b)
	notifications := []*s3.QueueConfiguration{{QueueArn: d.uploads.arn, Events: []*string{new("s3:ObjectCreated:*")}}}
	testkit.Must(objects.PutBucketNotificationConfiguration(&s3.PutBucketNotificationConfigurationInput{
		Bucket:                    new(bucketName),
		NotificationConfiguration: &s3.NotificationConfiguration{QueueConfigurations: notifications},
	}))(b)
	return d
}

// probes returns a probe for each source. They call the gateway of one node.
func (d deliveries) probes(via *cloud.Node) []probe {
	queues, events, objects := sqs.New(via.Session()), eventbridge.New(via.Session()), newS3Client(via)
	return []probe{
		{"SQS send and receive", func(ctx context.Context, marker string) error {
			input := &sqs.SendMessageInput{QueueUrl: d.direct.url, MessageBody: &marker}
			if _, err := queues.SendMessageWithContext(ctx, input); err != nil {
				return err
			}
			return d.direct.expect(ctx, queues, marker)
		}},
		{"PutEvents to a queue", func(ctx context.Context, marker string) error {
			input := &eventbridge.PutEventsInput{Entries: []*eventbridge.PutEventsRequestEntry{
				{Source: new(eventSource), DetailType: &marker, Detail: new("{}")},
			}}
			if _, err := events.PutEventsWithContext(ctx, input); err != nil {
				return err
			}
			return d.events.expect(ctx, queues, marker)
		}},
		{"S3 notification to a queue", func(ctx context.Context, marker string) error {
			input := &s3.PutObjectInput{Bucket: new(bucketName), Key: &marker, Body: strings.NewReader(marker)}
			if _, err := objects.PutObjectWithContext(ctx, input); err != nil {
				return err
			}
			return d.uploads.expect(ctx, queues, marker)
		}},
	}
}
