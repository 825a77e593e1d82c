package cloudformation

import (
	"context"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/state/records"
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

// awaitNotified waits until no stack has events to publish.
func (r *rig) awaitNotified(limit time.Duration) {
	r.t.Helper()
	for start := time.Now(); len(store.NotifyingStacks(r.snapshot())) > 0; <-time.After(5 * time.Second) {
		require.Less(r.t, time.Since(start), limit, "notifications are still queued")
	}
}

func TestNotify_OutageLosesAndRepeatsNothing(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		start := time.Now()
		id := r.createDuringOutage(5 * time.Minute)
		r.delete(id, api.StackStatusDeleteComplete)
		<-time.After(time.Second)
		require.Less(t, time.Since(start), 10*time.Second, "the failing topic delayed the stack")
		require.Equal(t, r.events(id), r.topics.events(healthyTopic))
		require.Empty(t, r.topics.events(failingTopic))

		r.awaitNotified(7 * time.Minute)
		require.Equal(t, r.events(id), r.topics.events(failingTopic))
		require.Equal(t, r.events(id), r.topics.events(healthyTopic))
	})
}

func TestNotify_NextLeaderPublishesTheRest(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		id := r.createDuringOutage(30 * time.Second)
		r.delete(id, api.StackStatusDeleteComplete)
		<-time.After(time.Second)
		(*r.killLeader.Load())()
		r.awaitNotified(2 * time.Minute)
		require.Equal(t, r.events(id), r.topics.events(failingTopic))
		require.Equal(t, r.events(id), r.topics.events(healthyTopic))
	})
}

func TestNotify_RemovedTopicReceivesOnlyEarlierEvents(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		id := r.createDuringOutage(30 * time.Second)
		creation := r.events(id)
		r.send(&api.UpdateStackInput{
			StackName: id, TemplateBody: document(thing("B", "")), NotificationARNs: []string{healthyTopic},
		})
		r.await(id, api.StackStatusUpdateComplete)
		r.awaitNotified(2 * time.Minute)
		require.Equal(t, creation, r.topics.events(failingTopic))
		require.Equal(t, r.events(id), r.topics.events(healthyTopic))
	})
}

func TestNotify_QueueIsBounded(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		id := r.createDuringOutage(100 * time.Hour)
		for i := range 30 {
			r.update(id, document(thing("A"+strconv.Itoa(i), "")), api.StackStatusUpdateComplete)
		}
		<-time.After(time.Second)
		require.Len(t, store.FindStack(r.snapshot(), *id).Unsent, 50)

		require.NoError(t, r.store.Change(t.Context(), account, func(tx *records.Tx, snap *records.Snapshot) error {
			stack := records.Edit[store.Stack](tx, account, store.FindStack(snap, *id).ID)
			for i := range stack.Unsent {
				stack.Unsent[i].Queued = time.Now().Add(-25 * time.Hour)
			}
			tx.Put(stack)
			return nil
		}))
		r.awaitNotified(2 * time.Minute)
		require.Empty(t, r.topics.events(failingTopic))
	})
}
