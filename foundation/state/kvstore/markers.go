package kvstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// Size returns the number of messages in the bucket, delete markers included, and the sequence of the last write.
// It does not create a bucket: both are 0 for one that does not exist.
func (b *Bucket) Size(ctx context.Context) (messages, sequence uint64, err error) {
	stream, err := natskv.Ask(ctx, func(ctx context.Context) (jetstream.Stream, error) {
		return b.js.Stream(ctx, natskv.StreamName(b.name))
	})
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return 0, 0, nil
	}
	if err != nil {
		return 0, 0, unavailable(b.name, err)
	}
	state := stream.CachedInfo().State
	return state.Msgs, state.LastSeq, nil
}

// CountMarkers counts the bucket's live keys and its delete markers. It reads the header of every message.
func (b *Bucket) CountMarkers(ctx context.Context) (natskv.Census, error) {
	o, err := b.open(ctx)
	if err != nil {
		return natskv.Census{}, err
	}
	census, err := o.store.CountMarkers(ctx)
	return census, b.done(o, err)
}

// RetireMarkers walks the bucket from its oldest message and replaces delete markers with ones that expire after life,
// which is natskv.MarkerLife outside of tests. It skips messages that are younger than 4/3 of life. Live entries are
// moved, as the package documentation describes. progress is called after each batch.
//
// Every process that uses the bucket must understand moved entries. It returns [ErrUnfit] for the sync bucket.
func (b *Bucket) RetireMarkers(ctx context.Context, life time.Duration, progress func(natskv.Retired)) error {
	if b.sync {
		return fmt.Errorf("%w: %s: cannot retire the delete markers of locks", ErrUnfit, b.name)
	}
	o, err := b.open(ctx)
	if err != nil {
		return err
	}
	if err := b.allowTTL(ctx); err != nil {
		return fmt.Errorf("allow TTLs in %s: %w", b.name, err)
	}
	return b.done(o, o.store.RetireMarkers(ctx, life, progress))
}

// despiteMoves sends conditional writes, and once more if they were refused although no key was written since: a key
// that RetireMarkers has moved is still at the revision that the caller knows, as far as the caller can tell.
func despiteMoves(
	ctx context.Context, s *natskv.Store, writes []Write, send func([]Write) (uint64, error),
) (uint64, error) {
	rev, err := send(writes)
	if !errors.Is(err, kvsync.ErrRevisionMismatch) {
		return rev, err
	}
	current, unchanged := currentRevisions(ctx, s, writes)
	if !unchanged {
		return rev, err
	}
	return send(current)
}

// currentRevisions returns the writes with the revisions that their keys have now. It reports false if a key was
// written since its expected revision, or cannot be read.
func currentRevisions(ctx context.Context, s *natskv.Store, writes []Write) (_ []Write, unchanged bool) {
	writes = slices.Clone(writes)
	for i, w := range writes {
		if w.Expect == nil {
			continue
		}
		if *w.Expect == 0 {
			if _, err := s.Absent(ctx, w.Key, true); err != nil {
				return nil, false
			}
			continue
		}
		e, err := s.Last(ctx, w.Key)
		if err != nil || !e.UnchangedSince(*w.Expect) {
			return nil, false
		}
		writes[i].Expect = &e.Rev
	}
	return writes, true
}

// swap makes one conditional write. Outside of the sync bucket it is not refused because of a move, nor because
// another write of the key is in flight, which may be one.
func (b *Bucket) swap(ctx context.Context, s *natskv.Store, w Write) (uint64, error) {
	send := func(w Write) (uint64, error) {
		if w.Delete {
			return 0, s.CompareAndDelete(ctx, w.Key, *w.Expect)
		}
		return s.CompareAndSwap(ctx, w.Key, w.Value, *w.Expect)
	}
	if b.sync {
		return send(w)
	}
	return despiteMoves(ctx, s, []Write{w}, func(writes []Write) (uint64, error) {
		for tries := 1; ; tries++ {
			rev, err := send(writes[0])
			if !errors.Is(err, natskv.ErrInFlight) || tries == fenceTries || pause(ctx) != nil {
				return rev, err
			}
		}
	})
}
