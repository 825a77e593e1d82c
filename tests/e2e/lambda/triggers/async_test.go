package triggers

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/eventbridge"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/lambda/lineage"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

func (s *site) setDestinations(function string, retries int64, onSuccess, onFailure string) {
	s.T.Helper()
	_, err := s.Lambda.PutFunctionEventInvokeConfig(&lambda.PutFunctionEventInvokeConfigInput{
		FunctionName:         &function,
		MaximumRetryAttempts: &retries,
		DestinationConfig: &lambda.DestinationConfig{
			OnSuccess: &lambda.OnSuccess{Destination: &onSuccess},
			OnFailure: &lambda.OnFailure{Destination: &onFailure},
		},
	})
	require.NoError(s.T, err)
}

func deadLetters(arn string) func(*lambda.CreateFunctionInput) {
	return func(in *lambda.CreateFunctionInput) { in.DeadLetterConfig = &lambda.DeadLetterConfig{TargetArn: &arn} }
}

func (s *site) s3() *s3.S3 {
	return s3.New(s.Node.Session(), aws.NewConfig().WithS3ForcePathStyle(true))
}

func retries(t *testing.T, s *site) {
	successes := s.createQueue("successes", nil)
	failures := s.createQueue("failures", nil)
	dead := s.createQueue("dead", nil)
	arn := s.Deploy("retried", lambdalab.Behavior{If: "bad", Fail: "boom"}, deadLetters(dead.arn))
	s.setDestinations("retried", 2, successes.arn, failures.arn)

	s.sendEvent("retried", `{"order":"good"}`)
	s.sendEvent("retried", `{"order":"bad"}`)
	requireFields(t, *s.receive(successes).Body, map[string]any{
		"requestContext.condition":    "Success",
		"requestContext.functionArn":  arn + ":$LATEST",
		"responsePayload.Event.order": "good",
	})
	letter := s.receive(dead)
	assert.JSONEq(t, `{"order":"bad"}`, *letter.Body)
	assert.Equal(t, "boom", *letter.MessageAttributes["ErrorMessage"].StringValue)
	requestID := *letter.MessageAttributes["RequestID"].StringValue
	requireFields(t, *s.receive(failures).Body, map[string]any{
		"requestContext.condition":              "RetriesExhausted",
		"requestContext.requestId":              requestID,
		"requestContext.approximateInvokeCount": 3,
		"responseContext.functionError":         "Unhandled",
	})
	machinelab.Await(t, func() (bool, string) {
		log := strings.Join(s.LogLines("retried"), "\n")
		return strings.Count(log, "EVENT "+requestID) == 3, log
	})

	tooLarge := fmt.Appendf(nil, "%q", strings.Repeat("x", 1<<20))
	_, err := s.Lambda.Invoke(&lambda.InvokeInput{FunctionName: &arn, InvocationType: new("Event"), Payload: tooLarge})
	assert.ErrorContains(t, err, "RequestEntityTooLargeException")
}

// destinations follows one event to a function, an event bus and the first function again, and another to S3 and SNS.
func destinations(t *testing.T, s *site) {
	store := s.s3()
	_, err := store.CreateBucket(&s3.CreateBucketInput{Bucket: new("failed-events")})
	require.NoError(t, err)
	topics := sns.New(s.Node.Session())
	dead, err := topics.CreateTopic(&sns.CreateTopicInput{Name: new("dead")})
	require.NoError(t, err)
	quiet := lambdalab.Behavior{Quiet: true, If: "bad", Fail: "boom", Response: []byte("1")}
	first := s.Deploy("first", quiet, deadLetters(*dead.TopicArn))
	second := s.Deploy("second", quiet)
	last := s.Deploy("last", lambdalab.Behavior{})
	s.Permit("last", "events.amazonaws.com")
	s.Permit("last", "sns.amazonaws.com")
	_, err = topics.Subscribe(&sns.SubscribeInput{TopicArn: dead.TopicArn, Protocol: new("lambda"), Endpoint: &last})
	require.NoError(t, err)
	s.putRule("results", `{"source":["lambda"]}`, last)
	bus, err := eventbridge.New(s.Node.Session()).DescribeEventBus(&eventbridge.DescribeEventBusInput{})
	require.NoError(t, err)
	s.setDestinations(first, 0, second, "arn:aws:s3:::failed-events")
	s.setDestinations(second, 0, *bus.Arn, *bus.Arn)

	s.sendEvent(first, `{"order":"good"}`)
	requireFields(t, s.AwaitEvent("last", "good"), map[string]any{
		"detail-type":                                "Lambda Function Invocation Result - Success",
		"detail.requestContext.functionArn":          second + ":$LATEST",
		"detail.requestPayload.requestPayload.order": "good",
	})

	s.sendEvent(first, `{"order":"bad"}`)
	requireFields(t, s.AwaitEvent("last", "aws:sns"), map[string]any{
		"Records.0.Sns.Message":                           `{"order":"bad"}`,
		"Records.0.Sns.MessageAttributes.ErrorCode.Value": "200",
	})

	// The largest event fits only into S3.
	s.sendEvent(first, `"bad`+strings.Repeat("x", 1<<20-5)+`"`)
	var largest *s3.Object
	machinelab.Await(t, func() (bool, string) {
		out, err := store.ListObjectsV2(&s3.ListObjectsV2Input{
			Bucket: new("failed-events"), Prefix: new("aws/lambda/async/first/"),
		})
		require.NoError(t, err)
		for _, object := range out.Contents {
			if *object.Size > 1<<20 {
				largest = object
			}
		}
		return largest != nil, out.String()
	})
	object, err := store.GetObject(&s3.GetObjectInput{Bucket: new("failed-events"), Key: largest.Key})
	require.NoError(t, err)
	defer object.Body.Close()
	record, err := io.ReadAll(object.Body)
	require.NoError(t, err)
	requireFields(t, string(record), map[string]any{"responsePayload.errorMessage": "boom"})
}

// recursion has a function whose results trigger it again.
func recursion(t *testing.T, s *site) {
	arn := s.Deploy("recursive", lambdalab.Behavior{Quiet: true, Response: []byte("1")})
	topics := sns.New(s.Node.Session())
	results, err := topics.CreateTopic(&sns.CreateTopicInput{Name: new("recursive")})
	require.NoError(t, err)
	s.permit(arn, "sns.amazonaws.com", *results.TopicArn)
	_, err = topics.Subscribe(&sns.SubscribeInput{TopicArn: results.TopicArn, Protocol: new("lambda"), Endpoint: &arn})
	require.NoError(t, err)
	dropped := s.createQueue("recursive-dropped", nil)
	s.setDestinations(arn, 0, *results.TopicArn, dropped.arn)

	// Each record contains the previous one, so the chain begins near its end to keep them small.
	trace := ""
	for range lineage.Limit - 2 {
		trace = lineage.Extend(trace, arn)
	}
	header := map[string]string{"X-Amzn-Trace-Id": trace, "X-Amz-Invocation-Type": "Event"}
	s.Node.SendWith(header, "lambda", "POST", "/2015-03-31/functions/recursive/invocations", "", "{}")
	record := *s.receive(dropped).Body
	requireFields(t, record, map[string]any{"requestContext.condition": "RecursiveInvocation"})
	require.Equal(t, 2, strings.Count(record, "responsePayload"), record)
}
