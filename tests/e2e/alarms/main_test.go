package alarms

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	sdk "github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const patience = 90 * time.Second

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func TestAlarms(t *testing.T) {
	n := cloud.Start(t, cloud.Options{Binary: binary, TTL: "3s", Env: []string{"SPINIFEX_QUOTA_MODE=enforce"}})
	t.Run("api", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *cloud.Node){
			"tour": testTour, "notifications": testNotifications, "access": testAccess, "operator": testOperator,
		} {
			key := n.CreateAccount(name)
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, n.As(t, key))
			})
		}
	})
	t.Run("restore", func(t *testing.T) { testRestore(t, n) })
}

func must[T any](out T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return out
	}
}

func errOf[T any](_ T, err error) error { return err }

func policy(statements string) *string {
	return new(`{"Version":"2012-10-17","Statement":[` + statements + `]}`)
}

// fixture has the clients of one account.
type fixture struct {
	*sdk.CloudWatch
	t    *testing.T
	node *cloud.Node
	sqs  *sqs.SQS
	sns  *sns.SNS
}

func newFixture(t *testing.T, n *cloud.Node, toured ...string) *fixture {
	return &fixture{
		CloudWatch: sdk.New(n.CheckedSession(t, "cloudwatch", toured...)),
		t:          t,
		node:       n,
		sqs:        sqs.New(n.Session()),
		sns:        sns.New(n.Session()),
	}
}

func (f *fixture) arn(service, resource string) *string {
	return new("arn:aws:" + service + ":us-east-1:" + f.node.Account + ":" + resource)
}

// createQueue creates a queue that accepts messages from rules and topics, and returns its URL.
func (f *fixture) createQueue(name string) *string {
	allow := policy(`{"Effect":"Allow","Action":"sqs:SendMessage","Resource":"*",
		"Principal":{"Service":["events.amazonaws.com","sns.amazonaws.com"]}}`)
	in := &sqs.CreateQueueInput{QueueName: &name, Attributes: map[string]*string{"Policy": allow}}
	return must(f.sqs.CreateQueue(in))(f.t).QueueUrl
}

// createTopic creates a topic with the default policy, and subscribes the queue with its name.
func (f *fixture) createTopic(name string) *string {
	topic := must(f.sns.CreateTopic(&sns.CreateTopicInput{Name: &name}))(f.t).TopicArn
	must(f.sns.Subscribe(&sns.SubscribeInput{TopicArn: topic, Protocol: new("sqs"), Endpoint: f.arn("sqs", name)}))(f.t)
	return topic
}

// receive decodes the next message of a queue.
func (f *fixture) receive(url *string, within time.Duration, into any) {
	f.t.Helper()
	testkit.EventuallyPrecise(f.t, within, func() (bool, string) {
		out, err := f.sqs.ReceiveMessage(&sqs.ReceiveMessageInput{
			QueueUrl: url, WaitTimeSeconds: aws.Int64(1), VisibilityTimeout: aws.Int64(3600),
		})
		if err != nil || len(out.Messages) == 0 {
			return false, fmt.Sprint("no message in ", *url, ": ", err)
		}
		require.NoError(f.t, json.Unmarshal([]byte(*out.Messages[0].Body), into))
		return true, ""
	})
}

// metricAlarm describes an alarm for a minute in which the metric with its name exceeds 5.
func metricAlarm(name string, actions ...*string) *sdk.PutMetricAlarmInput {
	return &sdk.PutMetricAlarmInput{
		AlarmName:          &name,
		Namespace:          new("App"),
		MetricName:         &name,
		Statistic:          new("Maximum"),
		Period:             aws.Int64(60),
		EvaluationPeriods:  aws.Int64(1),
		Threshold:          new(5.0),
		ComparisonOperator: new("GreaterThanThreshold"),
		TreatMissingData:   new("ignore"),
		AlarmActions:       actions,
	}
}

func (f *fixture) setState(name, state string) {
	f.t.Helper()
	must(f.SetAlarmState(&sdk.SetAlarmStateInput{AlarmName: &name, StateValue: &state, StateReason: new("test")}))(f.t)
}

func (f *fixture) awaitHistory(name, want string) {
	f.t.Helper()
	testkit.Eventually(f.t, patience, func() (bool, string) {
		history := must(f.DescribeAlarmHistory(&sdk.DescribeAlarmHistoryInput{AlarmName: &name}))(f.t).String()
		return strings.Contains(history, want), history
	})
}
