package kvstore

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// Batch atomically applies 1 to [MaxWrites] writes to distinct keys and returns the revision of the last one. The
// writes are consecutive: no other write comes between them. It returns [ErrConflict] if an expected revision does not
// match.
func (b *Bucket) Batch(ctx context.Context, writes []Write) (uint64, error) {
	if len(writes) == 0 || len(writes) > MaxWrites {
		return 0, fmt.Errorf("batch %s: %d writes, must be 1 to %d", b.name, len(writes), MaxWrites)
	}
	for _, w := range writes {
		if natskv.Reserved(w.Key) {
			return 0, &natskv.Error{Op: "batch", Bucket: b.name, Key: w.Key, Err: ErrReserved}
		}
	}
	return b.commit(ctx, writes, func(s *natskv.Store) (uint64, error) {
		// The second try also corrects what was remembered of an absent key.
		return despiteMoves(ctx, s, writes, func(writes []Write) (uint64, error) { return sendBatch(ctx, s, writes) })
	})
}

// sendBatch sends a batch until it is not refused for another write in flight.
func sendBatch(ctx context.Context, s *natskv.Store, writes []Write) (rev uint64, err error) {
	msgs := make([]natskv.Message, len(writes))
	for i, w := range writes {
		msgs[i] = natskv.Message{Key: w.Key, Value: w.Value, Delete: w.Delete, Expect: w.Expect}
		if w.Expect != nil && *w.Expect == 0 {
			absent, err := s.Absent(ctx, w.Key, false)
			if err != nil {
				return 0, err
			}
			msgs[i].Expect = &absent
		}
	}
	for range fenceTries {
		if rev, err = s.SendBatch(ctx, "batch", msgs); !natskv.Retryable(err) {
			return rev, err
		}
		if perr := pause(ctx); perr != nil {
			return 0, err
		}
	}
	return 0, unavailable(s.Bucket(), fmt.Errorf("gave up after %d tries: %s", fenceTries, err))
}
