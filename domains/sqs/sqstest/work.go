// Package sqstest provides sqsapi.WorkQueues in memory, for the tests of services that deliver through them.
package sqstest

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
)

const (
	deduplicationWindow = 5 * time.Minute
	// Share is the Share of every delivery. Work does not enforce it.
	Share = 64
)

// Work implements sqsapi.WorkQueues. It uses only timers and channels, so it runs in virtual time.
type Work struct {
	mu      sync.Mutex
	items   []*entry
	seen    map[[3]string]time.Time
	changed chan struct{}
	failure error
}

type entry struct {
	sqsapi.Item
	queue         string
	enqueued, due time.Time
	attempts      int
	running       bool
}

// NewWork creates empty queues.
func NewWork() *Work {
	return &Work{seen: map[[3]string]time.Time{}, changed: make(chan struct{})}
}

// Fail makes Enqueue return err, until it is called with nil.
func (w *Work) Fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failure = err
}

// Pending returns the items of a queue that are not done.
func (w *Work) Pending(queue string) []sqsapi.Item {
	w.mu.Lock()
	defer w.mu.Unlock()
	var items []sqsapi.Item
	for _, e := range w.items {
		if e.queue == queue {
			items = append(items, e.Item)
		}
	}
	return items
}

// Enqueue implements sqsapi.WorkQueues.
func (w *Work) Enqueue(_ context.Context, queue string, items ...sqsapi.Item) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failure != nil {
		return w.failure
	}
	now := time.Now()
	for _, item := range items {
		if item.DeduplicationID != "" {
			key := [3]string{queue, item.Account, item.DeduplicationID}
			if now.Sub(w.seen[key]) < deduplicationWindow {
				continue
			}
			w.seen[key] = now
		}
		w.items = append(w.items, &entry{Item: item, queue: queue, enqueued: now, due: now.Add(item.Delay)})
	}
	w.notify()
	return nil
}

// Consume implements sqsapi.WorkQueues.
func (w *Work) Consume(ctx context.Context, queue string, handle sqsapi.Handler) error {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	for ctx.Err() == nil {
		ready, wait, changed := w.claim(queue)
		for _, e := range ready {
			handlers.Go(func() {
				d := sqsapi.Delivery{Account: e.Account, Body: e.Body, Attempt: e.attempts, EnqueuedAt: e.enqueued}
				d.Share = Share
				w.finish(e, handle(ctx, d))
			})
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(wait):
		}
	}
	return context.Cause(ctx)
}

// ConsumeLong implements sqsapi.WorkQueues.
func (w *Work) ConsumeLong(ctx context.Context, queue string, handle sqsapi.Handler) error {
	return w.Consume(ctx, queue, handle)
}

// claim returns the items that are due, and how long it is until the next one.
func (w *Work) claim(queue string) (ready []*entry, wait time.Duration, changed <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	wait = time.Hour
	blocked := map[[2]string]bool{}
	for _, e := range w.items {
		group := [2]string{e.Account, e.Group}
		if e.queue != queue || blocked[group] {
			continue
		}
		blocked[group] = e.Group != ""
		remaining := time.Until(e.due)
		switch {
		case e.running:
		case remaining > 0:
			wait = min(wait, remaining)
		default:
			e.running = true
			e.attempts++
			ready = append(ready, e)
		}
	}
	return ready, wait, w.changed
}

func (w *Work) finish(e *entry, retryAfter time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e.running = false
	e.due = time.Now().Add(retryAfter)
	if retryAfter == sqsapi.Done {
		w.items = slices.DeleteFunc(w.items, func(other *entry) bool { return other == e })
	}
	w.notify()
}

func (w *Work) notify() {
	close(w.changed)
	w.changed = make(chan struct{})
}
