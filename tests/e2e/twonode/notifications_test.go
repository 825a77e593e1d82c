package twonode

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/cloudformation"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

const topicWithInbox = `
Resources:
  Inbox: {Type: AWS::SQS::Queue}
  Topic:
    Type: AWS::SNS::Topic
    Properties:
      Subscription: [{Protocol: sqs, Endpoint: !GetAtt Inbox.Arn}]
  Policy:
    Type: AWS::SQS::QueuePolicy
    Properties:
      Queues: [!Ref Inbox]
      PolicyDocument:
        Statement:
          - {Effect: Allow, Principal: {Service: sns.amazonaws.com}, Action: "sqs:SendMessage", Resource: "*"}
`

// TestStacks_LastNotificationSurvivesLeader kills the leader after it has completed a stack, and before it has told the
// stack's topic.
func TestStacks_LastNotificationSurvivesLeader(t *testing.T) {
	t.Parallel()
	const events = 5
	stopped := filepath.Join(t.TempDir(), "stopped")
	leader, lab := startStackLeader(t, fmt.Sprintf("cloudformation.notify=stop:%s:after=%d", stopped, events))
	support := startFirstStack(lab, "support", topicWithInbox)
	support.Await("CREATE_COMPLETE")
	ids := support.PhysicalIDs()

	notify := func(in *cloudformation.CreateStackInput) { in.NotificationARNs = []*string{new(ids["Topic"])} }
	stack, err := lab.StartCreate("watched", "Resources: {Group: {Type: AWS::IAM::Group}}", notify)
	require.NoError(t, err)
	testkit.Eventually(t, time.Minute, func() (bool, string) { return exists(stopped), "the leader still runs" })
	leader.Kill()
	require.Equal(t, "CREATE_COMPLETE", *stack.Describe().StackStatus)
	require.Len(t, stack.Events(), events)

	last := "EventId='" + *stack.Events()[events-1].EventId + "'"
	receive := &sqs.ReceiveMessageInput{QueueUrl: new(ids["Inbox"]), MaxNumberOfMessages: new(int64(10))}
	var received string
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		out, err := sqs.New(lab.Session).ReceiveMessage(receive)
		if err != nil {
			return false, err.Error()
		}
		for _, message := range out.Messages {
			received += *message.Body
		}
		return strings.Contains(received, last), received
	})
}
