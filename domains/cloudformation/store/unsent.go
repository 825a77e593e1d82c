package store

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Unsent is a range of a stack's events that SNS topics may not have received yet.
type Unsent struct {
	// After and Last are the numbers of the event before the range, and of its last one.
	After  int      `json:"after"`
	Last   int      `json:"last"`
	Topics []string `json:"topics"`
	// Identity publishes the events.
	Identity string    `json:"sealed_identity"`
	Queued   time.Time `json:"queued"`
}

// unqueued returns the events up to last that no phase has queued.
func (s *Stack) unqueued(topics []string, last int) Unsent {
	return Unsent{
		After: s.Notified, Last: last, Topics: topics, Identity: s.Operation.Identity, Queued: time.Now().UTC(),
	}
}

// QueueEvents records that topics must receive the events up to last.
func (s *Stack) QueueEvents(topics []string, last int) {
	if len(topics) > 0 && last > s.Notified {
		s.Unsent = append(s.Unsent, s.unqueued(topics, last))
	}
	s.Notified = last
}

// Notifying reports whether topics are waiting for events, or will be.
func (s *Stack) Notifying() bool {
	return len(s.Unsent) > 0 || s.Running() && len(s.Current.Topics) > 0
}

// Notifications returns the queued ranges, oldest first, followed by the events of the running phase.
func (s *Stack) Notifications() []Unsent {
	ranges := slices.Clone(s.Unsent)
	if s.Running() {
		ranges = append(ranges, s.unqueued(s.Current.Topics, s.Events))
	}
	return ranges
}

// NotifyingStacks returns the stacks for which Notifying is true, including deleted ones.
func NotifyingStacks(snap *records.Snapshot) []*Stack {
	stacks := slices.Collect(records.Where[Stack](snap, byNotifying.Is("true")))
	for deleted := range records.Where[DeletedStack](snap, byNotifying.Is("true")) {
		stacks = append(stacks, &deleted.Stack)
	}
	return stacks
}

// Dequeue removes topics from the ranges that they have received. done has the number of each topic's last event.
func (s *Store) Dequeue(ctx context.Context, account, id string, done map[string]int) error {
	remove := func(stack *Stack) {
		for i, unsent := range stack.Unsent {
			isDone := func(topic string) bool { return done[topic] >= unsent.Last }
			stack.Unsent[i].Topics = slices.DeleteFunc(unsent.Topics, isDone)
		}
		stack.Unsent = slices.DeleteFunc(stack.Unsent, func(u Unsent) bool { return len(u.Topics) == 0 })
		if len(stack.Unsent) == 0 {
			stack.Unsent = nil
		}
	}
	return s.Change(ctx, account, func(tx *records.Tx, _ *records.Snapshot) error {
		if stack := records.Edit[Stack](tx, account, id); stack != nil {
			remove(stack)
			tx.Put(stack)
		} else if deleted := records.Edit[DeletedStack](tx, account, id); deleted != nil {
			remove(&deleted.Stack)
			tx.Put(deleted)
		}
		return nil
	})
}
