package triggers

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

func withRole(arn string) func(*lambda.CreateFunctionInput) {
	return func(in *lambda.CreateFunctionInput) { in.Role = &arn }
}

func (s *site) awaitState(id *string, state string) {
	s.T.Helper()
	machinelab.Await(s.T, func() (bool, string) {
		out, err := s.Lambda.GetEventSourceMapping(&lambda.GetEventSourceMappingInput{UUID: id})
		return aws.StringValue(out.State) == state, fmt.Sprint(out, err)
	})
}

// bodies returns the messages that a function has logged, in order.
func (s *site) bodies(function string) (bodies []string) {
	for _, text := range s.Events(function) {
		var event struct{ Records []struct{ Body string } }
		require.NoError(s.T, json.Unmarshal([]byte(text), &event))
		for _, record := range event.Records {
			bodies = append(bodies, record.Body)
		}
	}
	return bodies
}

func mapping(t *testing.T, s *site) {
	q := s.createQueue("orders", map[string]string{"VisibilityTimeout": "600"})
	role := s.CreateRole("consumer", "logs:*", "sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:GetQueueAttributes")
	s.Deploy("consumer", lambdalab.Behavior{FailRecords: "bad"}, withRole(role))
	s.Deploy("reader", lambdalab.Behavior{}, withRole(s.CreateRole("reader", "sqs:ReceiveMessage")))
	create := func(function, source string) (*lambda.EventSourceMappingConfiguration, error) {
		return s.Lambda.CreateEventSourceMapping(&lambda.CreateEventSourceMappingInput{
			FunctionName:          &function,
			EventSourceArn:        &source,
			FunctionResponseTypes: []*string{new("ReportBatchItemFailures")},
			FilterCriteria:        &lambda.FilterCriteria{Filters: []*lambda.Filter{{Pattern: new(`{"body":{"n":[1]}}`)}}},
		})
	}
	_, err := create("reader", q.arn)
	assert.ErrorContains(t, err, "does not have permissions to call DeleteMessage on SQS")
	_, err = create("consumer", q.arn+"-missing")
	assert.ErrorContains(t, err, "NonExistentQueue")
	_, err = create("consumer", s.createQueue("hasty", map[string]string{"VisibilityTimeout": "1"}).arn)
	assert.ErrorContains(t, err, "is less than Function timeout")
	created, err := create("consumer", q.arn)
	require.NoError(t, err)
	s.awaitState(created.UUID, "Enabled")

	for _, body := range []string{`{"n":2,"is":"filtered"}`, `{"n":1,"is":"bad"}`, `{"n":1,"is":"good"}`} {
		attribute := &sqs.MessageAttributeValue{DataType: new("String"), StringValue: new("v")}
		_, err := s.sqs.SendMessage(&sqs.SendMessageInput{
			QueueUrl: &q.url, MessageBody: &body, MessageAttributes: map[string]*sqs.MessageAttributeValue{"k": attribute},
		})
		require.NoError(t, err)
	}
	s.AwaitEvent("consumer", "bad")
	requireFields(t, s.AwaitEvent("consumer", "good"), map[string]any{
		"Records.0.eventSource":                        "aws:sqs",
		"Records.0.eventSourceARN":                     q.arn,
		"Records.0.attributes.ApproximateReceiveCount": "1",
		"Records.0.messageAttributes.k.stringValue":    "v",
	})
	s.awaitStored(q, "0", "1")
	assert.Len(t, s.bodies("consumer"), 2)

	// This SDK is older than the member EventSourceMappingArn.
	arn := strings.Replace(*created.FunctionArn, "function:consumer", "event-source-mapping:"+*created.UUID, 1)
	_, err = s.Lambda.TagResource(&lambda.TagResourceInput{Resource: &arn, Tags: map[string]*string{"team": new("a")}})
	require.NoError(t, err)
	tags, err := s.Lambda.ListTags(&lambda.ListTagsInput{Resource: &arn})
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"team": "a"}, aws.StringValueMap(tags.Tags))

	disable := &lambda.UpdateEventSourceMappingInput{UUID: created.UUID, FunctionName: new("consumer"), Enabled: new(false)}
	_, err = s.Lambda.UpdateEventSourceMapping(disable)
	require.NoError(t, err)
	s.awaitState(created.UUID, "Disabled")
	_, err = s.Lambda.DeleteEventSourceMapping(&lambda.DeleteEventSourceMappingInput{UUID: created.UUID})
	require.NoError(t, err)
	_, err = s.Lambda.GetEventSourceMapping(&lambda.GetEventSourceMappingInput{UUID: created.UUID})
	assert.ErrorContains(t, err, "ResourceNotFoundException")
}

func fifoMapping(t *testing.T, s *site) {
	attributes := map[string]string{"FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": "600"}
	q := s.createQueue("ordered.fifo", attributes)
	s.Deploy("ordered", lambdalab.Behavior{})
	var sent []string
	for i := range 12 {
		sent = append(sent, fmt.Sprint("message-", i))
		_, err := s.sqs.SendMessage(&sqs.SendMessageInput{QueueUrl: &q.url, MessageBody: &sent[i], MessageGroupId: new("g")})
		require.NoError(t, err)
	}
	_, err := s.Lambda.CreateEventSourceMapping(&lambda.CreateEventSourceMappingInput{
		FunctionName: new("ordered"), EventSourceArn: &q.arn, BatchSize: new(int64(3)),
	})
	require.NoError(t, err)
	s.awaitStored(q, "0", "0")
	machinelab.Await(t, func() (bool, string) {
		bodies := s.bodies("ordered")
		return len(bodies) >= len(sent), fmt.Sprint(bodies)
	})
	assert.Equal(t, sent, s.bodies("ordered"))
}
