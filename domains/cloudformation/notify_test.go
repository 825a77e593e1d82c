package cloudformation

import (
	"context"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	healthyTopic = "arn:aws:sns:us-east-1:" + account + ":healthy"
	failingTopic = "arn:aws:sns:us-east-1:" + account + ":failing"
	hangingTopic = "arn:aws:sns:us-east-1:" + account + ":hanging"
)

var notifiedEvent = regexp.MustCompile(`(?s)LogicalResourceId='(\w+)'.*ResourceStatus='(\w+)'.*Reason='([^']*)'`)

// fakeTopics keeps each topic's events in the form of rig.events. failingTopic is unavailable until recovery.
type fakeTopics struct {
	mu       sync.Mutex
	recovery time.Time
	received map[string]string
}

func (f *fakeTopics) publish(ctx context.Context, _ *aws.Call, in *sns.PublishInput) (*sns.PublishResponse, error) {
	if *in.TopicArn == hangingTopic {
		<-ctx.Done()
		return nil, ctx.Err()
	}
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

func (r *rig) ageNotifications(id *string, age time.Duration) {
	require.NoError(r.t, r.store.Change(r.t.Context(), account, func(tx *records.Tx, snap *records.Snapshot) error {
		stack := records.Edit[store.Stack](tx, account, store.FindStack(snap, *id).ID)
		for i := range stack.Unsent {
			stack.Unsent[i].Queued = time.Now().Add(-age)
		}
		tx.Put(stack)
		return nil
	}))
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

		r.ageNotifications(id, 25*time.Hour)
		r.awaitNotified(2 * time.Minute)
		require.Empty(t, r.topics.events(failingTopic))
	})
}

func TestNotify_PausedRestoreDoesNotAgeTheQueue(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		id := r.createDuringOutage(3 * time.Minute)
		now := time.Now()
		r.host.Clock.SetPause(cloudtime.Pause{Backup: now.Add(-48 * time.Hour), Restored: now, Resumed: now})
		r.ageNotifications(id, 48*time.Hour)
		r.awaitNotified(5 * time.Minute)
		require.Equal(t, r.events(id), r.topics.events(failingTopic))
	})
}

func TestNotify_InterruptionKeepsTheIdentityOfEarlierEvents(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		id := r.startCreate(&api.CreateStackInput{
			TemplateBody: document(pair("base", "slow")), NotificationARNs: []string{hangingTopic},
		})
		r.awaitThings("base=v user=slow")
		creating := store.FindStack(r.snapshot(), *id)
		r.delete(id, api.StackStatusDeleteComplete)
		first := store.FindStack(r.snapshot(), *id).Unsent[0]
		require.Equal(t, creating.Operation.Identity, first.Identity)
		require.GreaterOrEqual(t, first.Last, creating.Events)
	})
}

func TestNotify_HangingTopicDoesNotDelayDeployments(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for i := range maxCalls {
			r.startCreate(&api.CreateStackInput{
				StackName:    new("waiting" + strconv.Itoa(i)),
				TemplateBody: document(thing("A", "")), NotificationARNs: []string{hangingTopic},
			})
		}
		<-time.After(time.Second)
		start := time.Now()
		r.create("app", document(r.nested("Child", "t", document(thing("A", "")))), api.StackStatusCreateComplete)
		require.Less(t, time.Since(start), 5*time.Second)
	})
}

func TestNotify_RejectsOversizedARN(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.fails(&api.CreateStackInput{
			StackName: new("app"), TemplateBody: document(thing("A", "")),
			NotificationARNs: []string{healthyTopic + strings.Repeat("<", 800_000)},
		}, "is not the ARN of an SNS topic")
	})
}

func TestNotify_RejectsUnusableTopics(t *testing.T) {
	for name, topic := range map[string]string{
		"FIFO":         healthyTopic + ".fifo",
		"Subscription": healthyTopic + ":" + resource.NewUUID(),
		"OtherRegion":  "arn:aws:sns:eu-west-1:" + account + ":healthy",
		"NoAccount":    "arn:aws:sns:us-east-1::healthy",
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(t *testing.T, r *rig) {
				const message = "Use a standard SNS topic in the stack's region"
				r.topics.received = map[string]string{}
				topics := []string{healthyTopic, topic}
				body := document(thing("A", ""))
				create := &api.CreateStackInput{StackName: new("app"), TemplateBody: body, NotificationARNs: topics}
				r.fails(create, message)
				require.Zero(t, r.snapshot().Len(store.KindStack))

				id := r.create("app", body, api.StackStatusCreateComplete)
				update := &api.UpdateStackInput{StackName: id, TemplateBody: body, NotificationARNs: topics}
				r.fails(update, message)

				r.host.Compat = compat.NewGate(compat.From(compat.Release8aa7bf09))
				r.send(update)
				r.await(id, api.StackStatusUpdateComplete)

				// A stack that already has such a topic can still be updated.
				r.host.Compat = nil
				r.update(id, document(thing("A", "Value: 1")), api.StackStatusUpdateComplete)
			})
		})
	}
}

func TestNotify_FullAccountDoesNotWaitForDeletedStacks(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		id := r.createDuringOutage(100 * time.Hour)
		r.delete(id, api.StackStatusDeleteComplete)
		<-time.After(11 * time.Minute)
		require.NotEmpty(t, store.NotifyingStacks(r.snapshot()))

		for r.snapshot().Size() <= store.MaxAccountSize/2 {
			filler := &store.Macro{
				Head: resource.Head{Account: account, ID: resource.NewUUID()}, Function: strings.Repeat("f", 900<<10),
			}
			require.NoError(t, r.store.Change(t.Context(), account, func(tx *records.Tx, _ *records.Snapshot) error {
				tx.Put(filler)
				return nil
			}))
		}
		r.awaitNotified(2 * time.Minute)
		require.NoError(t, r.store.Sweep(t.Context(), account, time.Now()))
		require.Nil(t, store.FindStack(r.snapshot(), *id))
	})
}
