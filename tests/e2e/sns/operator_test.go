package sns

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/cloudtrail"
	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func operate(t *testing.T, node *cloud.Node, args ...string) string {
	t.Helper()
	ran := node.Spinifex(args...)
	require.Zero(t, ran.Status, ran.Stderr)
	return ran.Stdout
}

// operator checks the quota, the doctor, the metrics, the ignored settings and the audit log.
func operator(t *testing.T, node *cloud.Node) {
	a := clients(t, node)
	operate(t, node, "quota", "set", node.Account, "sns.topics", "1", "--reason", "test")
	topic := a.topic("watched", attributes{"TracingConfig": "Active"})
	call(a.CreateTopic(&sns.CreateTopicInput{Name: new("second")})).fails(t, "TopicLimitExceeded")
	assert.Equal(t, topic, a.topic("watched", nil), "an existing topic can be looked up at the quota")
	assert.Regexp(t, "topic watched +TracingConfig", operate(t, node, "ignored"))

	subscription := a.subscribe(topic, "sqs", "arn:aws:sqs:us-east-1:"+node.Account+":missing", nil)
	a.publish(topic, "for nobody").ok(t)
	awaitOutput := func(want string, args ...string) {
		testkit.Eventually(t, patience, func() (bool, string) {
			output := node.Spinifex(args...).Stdout
			return strings.Contains(output, want), output
		})
	}
	awaitOutput(*subscription, "doctor")
	awaitOutput("TopicName=watched", "metrics", "--namespace", "AWS/SNS", "--name", "NumberOfNotificationsFailed")

	var audited []string
	for _, e := range call(cloudtrail.New(node.Session()).LookupEvents(&cloudtrail.LookupEventsInput{})).ok(t).Events {
		audited = append(audited, *e.EventName)
	}
	assert.Contains(t, audited, "Subscribe")
	assert.NotContains(t, audited, "Publish")
}
