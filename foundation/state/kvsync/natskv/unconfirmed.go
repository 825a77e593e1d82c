package natskv

import (
	"context"
	"fmt"
	"sync"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// Rejections collects the rejections that [Opener.ConfirmRejections] accepted without a write, because the leader
// seemed to have no successor. That is wrong if the leader was paused and the announcement of the election was lost.
type Rejections struct {
	mu     sync.Mutex
	writes []sentWrite
}

type rejectionsKey struct{}

// TrackRejections returns a context whose writes add their rejections to the result.
func TrackRejections(ctx context.Context) (context.Context, *Rejections) {
	r := &Rejections{}
	return context.WithValue(ctx, rejectionsKey{}, r), r
}

func (r *Rejections) add(w sentWrite) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writes = append(r.writes, w)
}

// Confirm returns nil if none of the rejected writes was stored, and none ever will be. Otherwise the error matches
// kvsync.ErrUnknownOutcome. It costs one write for each rejection that it has not confirmed yet.
func (r *Rejections) Confirm(ctx context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for ; len(r.writes) > 0; r.writes = r.writes[1:] {
		switch seq, err := r.writes[0].outcome(ctx); {
		case err != nil: // not wrapped, because it says nothing about the rejected write
			return fmt.Errorf("%w: cannot confirm a rejection: %v", kvsync.ErrUnknownOutcome, err)
		case seq != 0:
			return fmt.Errorf("%w: a rejected write was stored", kvsync.ErrUnknownOutcome)
		}
	}
	return nil
}
