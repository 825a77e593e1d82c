package kvstore

import (
	"context"
	"sync"
)

// Gaps tracks the sequences that were skipped by the watch that feeds a copy of a bucket. When a watch lags, NATS skips
// messages that were overwritten before delivery, so the copy is stale for their keys until the newer writes arrive.
// The zero value is ready, and it is safe for concurrent use.
type Gaps struct {
	// WholeBatches is for a copy that applies a batch only at its end. After a gap, Await then also queries the end of
	// the last batch, for which JetStream needs a meta leader.
	WholeBatches bool

	mu sync.Mutex
	// Everything below is protected by mu.
	open    bool    // the writes that replaced skipped ones may not have arrived
	through uint64  // while open, the sequence up to which the copy is complete
	next    *uint64 // receives the start of the next gap; nil while no reader needs it
	latest  uint64  // the start of the latest gap
	rewinds uint64  // how often a gap started before the previous one, because the watch restarted
}

// gapMark is the state of the gaps before a query.
type gapMark struct {
	open    bool
	next    *uint64
	rewinds uint64
}

// Add records a gap that starts at a sequence. Call it before readers can see that the copy has passed the gap.
func (g *Gaps) Add(from uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next != nil {
		*g.next = from
		g.next = nil
	}
	if from < g.latest {
		g.rewinds++
	}
	if !g.open || from <= g.through {
		g.through = from - 1
	}
	g.open, g.latest = true, from
}

// MayLack reports whether a write up to rev was skipped and its replacement may be missing. Await closes such gaps.
func (g *Gaps) MayLack(rev uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.open && rev > g.through
}

// Await waits until the copy of a bucket includes every write up to the sequence that query returns, or a newer write
// of the same key. reach must wait until the copy has passed a sequence.
func (g *Gaps) Await(
	ctx context.Context, b *Bucket,
	query func(context.Context) (uint64, error), reach func(context.Context, uint64) error,
) error {
	for {
		mark := g.mark()
		last, err := query(ctx)
		if err != nil {
			return err
		}
		if mark.open && g.WholeBatches { // the replacement can be in a batch that is being stored
			end, err := b.batchEnd(ctx)
			if err != nil {
				return err
			}
			last = max(last, end)
		}
		if err := reach(ctx, last); err != nil {
			return err
		}
		if g.settle(mark, last) {
			return nil
		}
		query = b.Sequence // barriers overwrite each other, so repeating them would cause more gaps
	}
}

func (g *Gaps) mark() gapMark {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next == nil {
		g.next = new(uint64)
	}
	return gapMark{open: g.open, next: g.next, rewinds: g.rewinds}
}

// settle reports whether a copy that has passed the sequence last is complete up to it. A query covers the gaps before
// its mark. Gaps after last must not count, or a busy bucket would starve its readers.
func (g *Gaps) settle(mark gapMark, last uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next == mark.next {
		g.open = false
		return true
	}
	if g.rewinds != mark.rewinds || *mark.next <= last {
		return false
	}
	g.through = max(g.through, last)
	return true
}
