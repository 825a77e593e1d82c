package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	notifyFaultPoint = "cloudformation.notify"

	publishTimeout = 10 * time.Second
	// A topic that keeps failing loses the events that are older than keepUnsent, or than the stack's last keptRanges
	// phases. That bounds the stack's record.
	keepUnsent = 24 * time.Hour
	keptRanges = 50
	// maxPublishes leaves most of the calls that stacks can make at once to deployments, even if SNS hangs.
	maxPublishes = 16

	firstNotifyPause = time.Second
	lastNotifyPause  = time.Minute
)

// notifier publishes one stack's events to its topics, in order for each topic. It stores its progress only for whole
// phases, so the next leader may repeat events.
type notifier struct {
	engine *Engine
	key    stackKey
	topics map[string]*topicProgress
	// slots is shared by all notifiers.
	slots *semaphore.Weighted
}

type topicProgress struct {
	// done is the number of the last event that needs no further attempt.
	done int
	// pause is zero unless the last attempt failed. Then the next one is due at retryAt.
	pause   time.Duration
	retryAt time.Time
}

func newNotifier(e *Engine, key stackKey, slots *semaphore.Weighted) *notifier {
	return &notifier{engine: e, key: key, topics: map[string]*topicProgress{}, slots: slots}
}

// run is the worker's pass.
func (n *notifier) run(ctx context.Context) (time.Duration, error) {
	snap, err := n.engine.Store.Read(ctx, n.key.account)
	if err != nil {
		return 0, err
	}
	stack := store.StackByID(snap, n.key.id)
	if stack == nil || !stack.Notifying() {
		return 0, nil
	}
	revisit := lastNotifyPause
	if stack.Running() {
		revisit = flushInterval
	}
	finished := map[string]int{}
	waiting := map[string]bool{}
	for i, unsent := range stack.Notifications() {
		expired := n.engine.Host.Clock.Expired(unsent.Queued, keepUnsent) || i < len(stack.Unsent)-keptRanges ||
			store.NeedsSpaceOf(snap, stack, time.Now())
		for _, topic := range unsent.Topics {
			if waiting[topic] {
				continue
			}
			pause := n.deliver(ctx, snap, stack, unsent, topic, expired)
			if pause > 0 {
				waiting[topic] = true
				revisit = min(revisit, pause)
			} else if i < len(stack.Unsent) {
				finished[topic] = unsent.Last
			}
		}
	}
	if len(finished) == 0 {
		return revisit, nil
	}
	return revisit, n.engine.Store.Dequeue(ctx, n.key.account, n.key.id, finished)
}

// deliver tries one range for one topic. It returns the time until the next attempt, or zero if none is needed.
func (n *notifier) deliver(
	ctx context.Context, snap *records.Snapshot, stack *store.Stack, unsent store.Unsent, topic string, expired bool,
) time.Duration {
	log := n.engine.Host.Log
	progress := cmp.Or(n.topics[topic], &topicProgress{})
	n.topics[topic] = progress
	progress.done = max(progress.done, unsent.After)
	if progress.done < unsent.Last && !time.Now().Before(progress.retryAt) {
		if err := n.publish(ctx, snap, stack, unsent, topic); err != nil {
			if progress.pause == 0 {
				log.Info("cannot publish a stack's events; retrying", "stack", stack.ARN, "topic", topic, "error", err)
			}
			progress.pause = min(max(2*progress.pause, firstNotifyPause), lastNotifyPause)
			progress.retryAt = time.Now().Add(progress.pause)
		}
	}
	if progress.done >= unsent.Last {
		return 0
	}
	if expired && ctx.Err() == nil {
		n.drop(stack, topic, unsent.Last-progress.done)
		return 0
	}
	return max(time.Until(progress.retryAt), time.Millisecond)
}

// drop skips a topic's next events.
func (n *notifier) drop(stack *store.Stack, topic string, events int) {
	n.engine.Host.Log.Warn("dropped notifications of a stack", "stack", stack.ARN, "topic", topic, "events", events)
	n.topics[topic].done += events
}

// publish sends a range's remaining events to a topic. It skips those that SNS rejects, as when there is no such topic.
func (n *notifier) publish(
	ctx context.Context, snap *records.Snapshot, stack *store.Stack, unsent store.Unsent, topic string,
) error {
	progress := n.topics[topic]
	identity, err := n.engine.Store.OpenIdentity(stack, unsent.Identity)
	if err != nil {
		return err
	}
	var pending []store.Event
	for event, err := range n.engine.Store.Events(snap, stack, unsent.Last) {
		if err != nil {
			return err
		}
		if event.Number <= progress.done {
			break
		}
		pending = append(pending, event)
	}
	if pruned := unsent.Last - progress.done - len(pending); pruned > 0 {
		n.drop(stack, topic, pruned)
	}
	var rejections []error
	defer func() {
		if len(rejections) > 0 {
			n.engine.Host.Log.Info("SNS rejected a stack's events",
				"stack", stack.ARN, "topic", topic, "events", len(rejections), "error", rejections[0])
		}
	}()
	for _, event := range slices.Backward(pending) {
		err := n.send(ctx, identity, topic, message(stack, event))
		if Transient(err) {
			return err
		}
		if err != nil {
			rejections = append(rejections, err)
		}
		*progress = topicProgress{done: event.Number}
	}
	*progress = topicProgress{done: unsent.Last}
	return nil
}

func (n *notifier) send(ctx context.Context, as aws.Identity, topic, text string) error {
	if err := n.slots.Acquire(ctx, 1); err != nil {
		return err
	}
	defer n.slots.Release(1)
	ctx, cancel := context.WithTimeout(fault.Point(ctx, notifyFaultPoint), publishTimeout)
	defer cancel()
	in := &sns.PublishInput{TopicArn: &topic, Subject: new("AWS CloudFormation Notification"), Message: &text}
	_, err := n.engine.API(as).Call(ctx, sns.Service, sns.OpPublish, in)
	return err
}

// message formats an event as AWS does: one quoted field on each line.
func message(stack *store.Stack, event store.Event) string {
	var text strings.Builder
	for _, field := range [][2]string{
		{"StackId", stack.ARN},
		{"Timestamp", event.Time.Format("2006-01-02T15:04:05.000Z")},
		{"EventId", event.ID(stack)},
		{"LogicalResourceId", event.LogicalID},
		{"Namespace", stack.Account},
		{"PhysicalResourceId", event.PhysicalID},
		{"ResourceProperties", cmp.Or(event.Properties, "null")},
		{"ResourceStatus", event.Status},
		{"ResourceStatusReason", event.Reason},
		{"ResourceType", event.Type},
		{"StackName", stack.Name},
		{"ClientRequestToken", event.Token},
	} {
		fmt.Fprintf(&text, "%s='%s'\n", field[0], strings.ReplaceAll(field[1], "\n", " "))
	}
	return text.String()
}
