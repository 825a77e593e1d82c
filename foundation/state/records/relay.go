package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// takeoverDelay is how long a process leaves a slot to the process that wrote it.
	takeoverDelay = 3 * time.Second
	// relayRetry is the pause after a failure.
	relayRetry = time.Second
	// relayBatch is the most slots that are freed together. A crash repeats at most their events.
	relayBatch = 64
	// After relayBurst events, the rest of a relayWindow's events collect until it ends. Otherwise each commit of a
	// busy bucket is followed by one that frees its slot, and the writers get half of the syncs.
	relayBurst  = 8
	relayWindow = 250 * time.Millisecond
)

// relay publishes the events in the outbox and frees their slots, until ctx ends. It needs no lease: the stream
// discards repeated events, and a slot is freed only at the revision that was published.
func (r *Records) relay(ctx context.Context) {
	failing := false
	var windowEnd time.Time
	inWindow := 0
	for {
		next, relayed, err := r.relayDue(ctx)
		wake := r.outbox.wake
		if now := time.Now(); !now.Before(windowEnd) {
			windowEnd = now.Add(relayWindow)
			inWindow = 0
		}
		inWindow += relayed
		if inWindow >= relayBurst {
			next, wake = windowEnd, nil
		}
		if err != nil {
			if !failing && ctx.Err() == nil {
				r.opts.Log.Warn("cannot relay events; retrying", "bucket", r.opts.Bucket.Name(), "error", err)
			}
			next, wake = time.Now().Add(relayRetry), nil
		}
		failing = err != nil
		var timer <-chan time.Time
		if !next.IsZero() {
			timer = time.After(time.Until(next))
		}
		select {
		case <-wake:
		case <-timer:
		case <-ctx.Done():
			return
		}
	}
}

// relayDue relays the slots that are due. It returns when the next one will be, or the zero time for none, and the
// number of events.
func (r *Records) relayDue(ctx context.Context) (next time.Time, relayed int, err error) {
	now := time.Now()
	for _, slots := range r.outbox.pending() {
		// Earlier slots go with a due one, whoever wrote them, so that the account's events stay in order.
		due := 0
		for i, s := range slots {
			if !s.due.After(now) {
				due = i + 1
			} else if next.IsZero() || s.due.Before(next) {
				next = s.due
			}
		}
		for batch := range slices.Chunk(slots[:due], relayBatch) {
			if err := r.relaySlots(ctx, batch); err != nil {
				return time.Time{}, 0, err
			}
		}
		for _, s := range slots[:due] {
			relayed += len(s.events)
		}
	}
	return next, relayed, nil
}

// relaySlots publishes the events of slots, frees the slots, and waits until the copy has passed that write. If the
// watch skipped it, the slots are relayed again, and the stream discards their events.
func (r *Records) relaySlots(ctx context.Context, slots []slot) error {
	fault.Point(ctx, "records.relay.before_publish")
	var pending []events.Envelope
	var deletes []kvstore.Write
	for _, s := range slots {
		if s.err != nil {
			// Nobody could ever publish it, and it must not hold up later events. A newer format is written only
			// once no process of this release is left.
			r.opts.Log.Error("discarding unreadable events",
				"bucket", r.opts.Bucket.Name(), "key", s.key, "error", s.err)
			s.events = nil
		}
		pending = append(pending, s.events...)
		deletes = append(deletes, kvstore.Write{Key: s.key, Delete: true, Expect: &s.rev})
	}
	if err := r.opts.Events.PublishAll(ctx, pending); err != nil {
		return err
	}
	rev, err := r.opts.Bucket.Batch(ctx, deletes)
	if errors.Is(err, kvstore.ErrConflict) {
		if err := r.trail.CaughtUp(ctx); err != nil {
			return err
		}
		if slices.ContainsFunc(slots, r.outbox.freed) {
			r.outbox.signal() // another process freed some of them; the next pass takes the rest
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("free outbox slots: %w", err)
	}
	return r.trail.Passed(ctx, rev)
}
