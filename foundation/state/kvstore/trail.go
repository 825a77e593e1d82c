package kvstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	// trailRetry is the pause before a trail that broke is taken up anew.
	trailRetry = time.Second
	// trailWait bounds how long CaughtUp waits for what the leader has.
	trailWait = 5 * time.Second
)

// errNoTrail is why a trail is not caught up.
var errNoTrail = errors.New("the copy of the bucket is not complete yet")

// Trail follows every entry and write of a bucket and tracks its position, so that a cache of the bucket can tell when
// it is complete. Create one with [NewTrail]. It is usable only while Run is running.
type Trail struct {
	bucket *Bucket
	begin  func()
	step   func(Change)
	log    *slog.Logger
	gaps   Gaps

	mu sync.Mutex
	// Everything below is protected by mu.
	applied uint64 // the highest sequence that step has returned from
	ready   bool   // step has had everything of the trail's beginning
	moved   chan struct{}
}

// NewTrail returns a trail of a bucket. step is called for each entry in revision order, including reserved keys
// (Change.Reserved), and at the end of the initial entries (Change.Ready). begin is called whenever the trail starts
// from the beginning, as it does after a failed watch. Both are called only from Run.
func NewTrail(b *Bucket, begin func(), step func(Change), log *slog.Logger) *Trail {
	return &Trail{bucket: b, begin: begin, step: step, log: log.With("bucket", b.Name()), moved: make(chan struct{})}
}

// AwaitWholeBatches sets [Gaps.WholeBatches]. It must be called before Run.
func (t *Trail) AwaitWholeBatches() { t.gaps.WholeBatches = true }

// Run follows the bucket until ctx ends, restarting whenever the watch fails. It returns the context's cause.
func (t *Trail) Run(ctx context.Context) error {
	for {
		err := t.follow(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		t.log.Debug("rebuilding the copy of a bucket", "error", err)
		select {
		case <-time.After(trailRetry):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// follow is one trail, from a full copy on until it breaks.
func (t *Trail) follow(ctx context.Context) error {
	changes, err := t.bucket.trail(ctx)
	if err != nil {
		return err
	}
	t.set(func() { t.applied, t.ready = 0, false })
	t.begin()
	defer t.set(func() { t.ready = false })
	var settling sync.WaitGroup
	defer settling.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next := uint64(1)
	for c := range changes {
		if c.Rev > next {
			t.gaps.Add(next) // before step, which can show the entry to readers
		}
		next = max(next, c.Rev+1)
		t.step(c)
		if c.Ready {
			settling.Go(func() { t.settle(ctx) })
		}
		t.set(func() {
			t.ready = t.ready || c.Ready
			t.applied = max(t.applied, c.Rev)
		})
	}
	return errors.New("the watch failed")
}

// settle sees to it that the trail can come to the last sequence of the stream. The last write may have been a delete
// whose marker has gone; then there is another one.
func (t *Trail) settle(ctx context.Context) {
	for {
		last, err := t.bucket.Sequence(ctx)
		t.mu.Lock()
		there := t.applied >= last
		t.mu.Unlock()
		if err == nil && !there {
			_, err = t.bucket.Barrier(ctx)
		}
		if err == nil {
			return
		}
		select {
		case <-time.After(trailRetry):
		case <-ctx.Done():
			return
		}
	}
}

// set changes the state and wakes those who wait for it.
func (t *Trail) set(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
	close(t.moved)
	t.moved = make(chan struct{})
}

// Passed waits until the trail has delivered the initial entries and passed revision rev, which may be 0. It does no
// I/O, so the copy can still lack an overwritten write (see [Gaps]). It returns kvsync.ErrUnavailable after 5 s.
func (t *Trail) Passed(ctx context.Context, rev uint64) error {
	if done, _ := t.reached(rev); done {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, trailWait, errNoTrail)
	defer cancel()
	return t.waitFor(ctx, rev)
}

// Reached waits until the copy has every write up to rev, or its replacement. It does I/O only after a gap.
func (t *Trail) Reached(ctx context.Context, rev uint64) error {
	if err := t.Passed(ctx, rev); err != nil || !t.MayLack(rev) {
		return err
	}
	return t.CaughtUp(ctx)
}

// MayLack reports whether a write up to rev was skipped and its replacement may be missing.
func (t *Trail) MayLack(rev uint64) bool { return t.gaps.MayLack(rev) }

// CaughtUp waits until the trail has reached the last write known to the stream's leader. It returns
// kvsync.ErrUnavailable if that takes more than 5 s.
func (t *Trail) CaughtUp(ctx context.Context) error {
	return t.await(ctx, t.bucket.Sequence)
}

// Complete waits until the trail has reached every write acknowledged before the call. It uses [Bucket.Barrier] to
// guarantee this. It returns kvsync.ErrUnavailable if that takes more than 5 s.
func (t *Trail) Complete(ctx context.Context) error {
	return t.await(ctx, t.bucket.Barrier)
}

// await waits until the copy includes every write up to the sequence that query returns.
func (t *Trail) await(ctx context.Context, query func(context.Context) (uint64, error)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, trailWait, errNoTrail)
	defer cancel()
	return t.gaps.Await(ctx, t.bucket, query, t.waitFor)
}

// waitFor waits until the trail has reached a sequence.
func (t *Trail) waitFor(ctx context.Context, last uint64) error {
	for {
		done, moved := t.reached(last)
		if done {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fmt.Errorf("%s: %w: %w", t.bucket.Name(), kvsync.ErrUnavailable, context.Cause(ctx))
		}
	}
}

// reached reports whether the trail has come to a sequence, and returns a channel that its next step closes.
func (t *Trail) reached(seq uint64) (done bool, moved <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ready && t.applied >= seq, t.moved
}
