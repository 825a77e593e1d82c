package kvstore

import (
	"context"
	"errors"
	"slices"

	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

const (
	// maxSharedBatchSize bounds the bytes of a batch that several of a leader's calls share.
	maxSharedBatchSize = 2 << 20
	// maxWaitingWrites is far above the number of workers that a leader runs.
	maxWaitingWrites = 1 << 16
)

// leaderWrite is one call's atomic writes, and the revision of the last one once they are committed.
type leaderWrite struct {
	writes []Write
	rev    uint64
}

func (w *leaderWrite) size() (bytes int) {
	for _, write := range w.writes {
		bytes += len(write.Value)
	}
	return bytes
}

func newLeaderQueue() groupcommit.Queue[*Fence, *leaderWrite] {
	return groupcommit.New(groupcommit.Options[*Fence, *leaderWrite]{
		Commit:       commitLeaderWrites,
		MaxBatch:     MaxWrites,
		MaxQueue:     maxWaitingWrites,
		Size:         (*leaderWrite).size,
		MaxBatchSize: maxSharedBatchSize,
	}).Do
}

// send commits writes through one of the leader's fences, together with the others that are waiting for it.
func (l *Leader) send(ctx context.Context, fence *Fence, writes []Write) (uint64, error) {
	item := &leaderWrite{writes: writes}
	err := l.queue(ctx, fence, item)
	// Only the queue returns the bare cause, for a call that it never passed to a commit.
	if err != nil && err == context.Cause(ctx) || errors.Is(err, groupcommit.ErrOverloaded) {
		return 0, unavailable(fence.store.Bucket(), err)
	}
	return item.rev, err
}

// commitLeaderWrites sends the leading calls as one batch. If the store rejects it, each call is sent alone, so a
// conflict or an invalid key fails only its own call.
func commitLeaderWrites(ctx context.Context, fence *Fence, calls []*groupcommit.Call[*leaderWrite]) (int, error) {
	calls, writes := mergeWrites(calls)
	if len(calls) > 1 {
		tracked, rejections := natskv.TrackRejections(ctx)
		rev, err := fence.batch(tracked, "write", writes)
		if err == nil {
			for _, call := range slices.Backward(calls) { // the revisions of a batch are consecutive
				call.Item.rev = rev
				rev -= uint64(len(call.Item.writes))
			}
			return len(calls), nil
		}
		if errors.Is(err, kvsync.ErrUnknownOutcome) || Away(err) {
			return len(calls), err
		}
		// If the batch was stored after all, each call would now conflict with its own write.
		if err := rejections.Confirm(ctx); err != nil {
			return len(calls), err
		}
	}
	for _, call := range calls {
		call.Item.rev, call.Err = fence.batch(call.Context(), "write", call.Item.writes)
	}
	return len(calls), nil
}

// mergeWrites returns the leading calls that fit into one batch and have no key in common, with their writes.
func mergeWrites(calls []*groupcommit.Call[*leaderWrite]) ([]*groupcommit.Call[*leaderWrite], []Write) {
	var merged []Write
	keys := map[string]bool{}
	for i, call := range calls {
		writes := call.Item.writes
		overlaps := slices.ContainsFunc(writes, func(w Write) bool { return keys[w.Key] })
		if overlaps || len(merged)+len(writes) > MaxWrites {
			return calls[:i], merged
		}
		for _, w := range writes {
			keys[w.Key] = true
		}
		merged = append(merged, writes...)
	}
	return calls, merged
}
