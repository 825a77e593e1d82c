package triggers

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/aws/aws-sdk-go/service/eventbridge"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/scheduler"
	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab"
)

func bucket(t *testing.T, s *site) {
	arn := s.Deploy("uploads", lambdalab.Behavior{})
	s.permit(arn, "s3.amazonaws.com", "arn:aws:s3:::uploads")
	store := s.s3()
	config := &s3.NotificationConfiguration{LambdaFunctionConfigurations: []*s3.LambdaFunctionConfiguration{{
		Id: new("new"), LambdaFunctionArn: &arn, Events: []*string{new("s3:ObjectCreated:*")},
	}}}
	configure := func(name string) error {
		_, err := store.CreateBucket(&s3.CreateBucketInput{Bucket: &name})
		require.NoError(t, err)
		in := &s3.PutBucketNotificationConfigurationInput{Bucket: &name, NotificationConfiguration: config}
		_, err = store.PutBucketNotificationConfiguration(in)
		return err
	}
	assert.ErrorContains(t, configure("not-permitted"), "Unable to validate the following destination")
	require.NoError(t, configure("uploads"))
	stored, err := store.GetBucketNotificationConfiguration(
		&s3.GetBucketNotificationConfigurationRequest{Bucket: new("uploads")})
	require.NoError(t, err)
	assert.Equal(t, config.LambdaFunctionConfigurations, stored.LambdaFunctionConfigurations)

	_, err = store.PutObject(&s3.PutObjectInput{Bucket: new("uploads"), Key: new("a b"), Body: strings.NewReader("x")})
	require.NoError(t, err)
	requireFields(t, s.AwaitEvent("uploads", "aws:s3"), map[string]any{
		"Records.0.eventName":     "ObjectCreated:Put",
		"Records.0.s3.object.key": "a+b",
	})
	assert.NotContains(t, strings.Join(s.Events("uploads"), ""), "TestEvent")
}

func topic(t *testing.T, s *site) {
	arn := s.Deploy("subscriber", lambdalab.Behavior{})
	topics := sns.New(s.Node.Session())
	created, err := topics.CreateTopic(&sns.CreateTopicInput{Name: new("news")})
	require.NoError(t, err)
	s.permit(arn, "sns.amazonaws.com", *created.TopicArn)
	in := &sns.SubscribeInput{TopicArn: created.TopicArn, Protocol: new("lambda"), Endpoint: new("subscriber")}
	_, err = topics.Subscribe(in)
	assert.ErrorContains(t, err, "Lambda endpoint ARN")
	subscribed, err := topics.Subscribe(in.SetEndpoint(arn))
	require.NoError(t, err)
	_, err = topics.Publish(&sns.PublishInput{TopicArn: created.TopicArn, Message: new("hello"), Subject: new("news")})
	require.NoError(t, err)
	requireFields(t, s.AwaitEvent("subscriber", "hello"), map[string]any{
		"Records.0.EventSource":          "aws:sns",
		"Records.0.EventSubscriptionArn": *subscribed.SubscriptionArn,
		"Records.0.Sns.Subject":          "news",
		"Records.0.Sns.SignatureVersion": "1",
	})
}

// putRule returns the ARN of a new rule that invokes a function.
func (s *site) putRule(name, pattern, function string) string {
	s.T.Helper()
	events := eventbridge.New(s.Node.Session())
	created, err := events.PutRule(&eventbridge.PutRuleInput{Name: &name, EventPattern: &pattern})
	require.NoError(s.T, err)
	targets := []*eventbridge.Target{{Id: new("function"), Arn: &function}}
	_, err = events.PutTargets(&eventbridge.PutTargetsInput{Rule: &name, Targets: targets})
	require.NoError(s.T, err)
	return *created.RuleArn
}

func rule(t *testing.T, s *site) {
	arn := s.Deploy("ruled", lambdalab.Behavior{})
	s.permit(arn, "events.amazonaws.com", s.putRule("shop", `{"source":["shop"]}`, arn))
	entry := &eventbridge.PutEventsRequestEntry{Source: new("shop"), DetailType: new("Order"), Detail: new(`{"id":7}`)}
	in := &eventbridge.PutEventsInput{Entries: []*eventbridge.PutEventsRequestEntry{entry}}
	_, err := eventbridge.New(s.Node.Session()).PutEvents(in)
	require.NoError(t, err)
	requireFields(t, s.AwaitEvent("ruled", "shop"), map[string]any{"detail-type": "Order", "detail.id": 7})
}

func schedule(t *testing.T, s *site) {
	const trust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole",
		"Principal":{"Service":"scheduler.amazonaws.com"}}]}`
	arn := s.Deploy("scheduled", lambdalab.Behavior{})
	role := s.CreateRole("scheduler", "lambda:InvokeFunction")
	_, err := s.IAM.UpdateAssumeRolePolicy(
		&iam.UpdateAssumeRolePolicyInput{RoleName: new("scheduler"), PolicyDocument: new(trust)})
	require.NoError(t, err)
	_, err = scheduler.New(s.Node.Session()).CreateSchedule(&scheduler.CreateScheduleInput{
		Name:               new("once"),
		ScheduleExpression: new(time.Now().UTC().Format("at(2006-01-02T15:04:05)")),
		FlexibleTimeWindow: &scheduler.FlexibleTimeWindow{Mode: new("OFF")},
		Target:             &scheduler.Target{Arn: &arn, RoleArn: &role, Input: new(`{"job":"report"}`)},
	})
	require.NoError(t, err)
	assert.JSONEq(t, `{"job":"report"}`, s.AwaitEvent("scheduled", "report"))
}

func alarm(t *testing.T, s *site) {
	arn := s.Deploy("alarmed", lambdalab.Behavior{})
	alarmARN := strings.NewReplacer(":lambda:", ":cloudwatch:", "function:alarmed", "alarm:errors").Replace(arn)
	s.permit(arn, "lambda.alarms.cloudwatch.amazonaws.com", alarmARN)
	alarms := cloudwatch.New(s.Node.Session())
	_, err := alarms.PutMetricAlarm(&cloudwatch.PutMetricAlarmInput{
		AlarmName:          new("errors"),
		Namespace:          new("Shop"),
		MetricName:         new("Errors"),
		Statistic:          new("Sum"),
		Period:             new(int64(60)),
		EvaluationPeriods:  new(int64(1)),
		Threshold:          new(1.0),
		ComparisonOperator: new("GreaterThanThreshold"),
		AlarmActions:       []*string{&arn},
	})
	require.NoError(t, err)
	in := &cloudwatch.SetAlarmStateInput{AlarmName: new("errors"), StateValue: new("ALARM"), StateReason: new("drill")}
	_, err = alarms.SetAlarmState(in)
	require.NoError(t, err)
	requireFields(t, s.AwaitEvent("alarmed", "drill"), map[string]any{
		"source":                        "aws.cloudwatch",
		"alarmArn":                      alarmARN,
		"alarmData.state.value":         "ALARM",
		"alarmData.previousState.value": "INSUFFICIENT_DATA",
	})
}
