package cloudformation

import (
	"context"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
)

const (
	healthyTopic = "arn:aws:sns:us-east-1:" + account + ":healthy"
	failingTopic = "arn:aws:sns:us-east-1:" + account + ":failing"
)

var notifiedEvent = regexp.MustCompile(`(?s)LogicalResourceId='(\w+)'.*ResourceStatus='(\w+)'.*Reason='([^']*)'`)

// fakeTopics keeps each topic's events in the form of rig.events. failingTopic is unavailable until recovery.
type fakeTopics struct {
	mu       sync.Mutex
	recovery time.Time
	received map[string]string
}

func (f *fakeTopics) publish(_ context.Context, _ *aws.Call, in *sns.PublishInput) (*sns.PublishResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if *in.TopicArn == failingTopic && time.Now().Before(f.recovery) {
		return nil, aws.Unavailable("try again")
	}
	fields := notifiedEvent.FindStringSubmatch(*in.Message)
	line := fields[1] + " " + fields[2]
	if fields[3] != "" {
		line += " " + fields[3]
	}
	f.received[*in.TopicArn] += line + "\n"
	return &sns.PublishResponse{}, nil
}

func (f *fakeTopics) events(topic string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.received[topic]
}

// createDuringOutage creates a stack that notifies both topics.
func (r *rig) createDuringOutage(outage time.Duration) *string {
	r.topics.mu.Lock()
	r.topics.recovery = time.Now().Add(outage)
	r.topics.received = map[string]string{}
	r.topics.mu.Unlock()
	id := r.startCreate(&api.CreateStackInput{
		TemplateBody: document(thing("A", "")), NotificationARNs: []string{healthyTopic, failingTopic},
	})
	r.await(id, api.StackStatusCreateComplete)
	return id
}

func TestNotify_ShortOutageLosesAndRepeatsNothing(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		id := r.createDuringOutage(30 * time.Second)
		r.delete(id, api.StackStatusDeleteComplete)
		<-time.After(time.Minute)
		require.Equal(t, r.events(id), r.topics.events(failingTopic))
		require.Equal(t, r.events(id), r.topics.events(healthyTopic))
	})
}

func TestNotify_LongOutageDoesNotBlockStack(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		id := r.createDuringOutage(time.Hour)
		start := time.Now()
		r.delete(id, api.StackStatusDeleteComplete)
		require.Less(t, time.Since(start), 90*time.Second)
	})
}

func TestNotify_OutageDoesNotDelayNextLeader(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.createDuringOutage(time.Hour)
		(*r.killLeader.Load())()
		start := time.Now()
		r.create("other", document(thing("B", "")), api.StackStatusCreateComplete)
		require.Less(t, time.Since(start), 20*time.Second)
	})
}
