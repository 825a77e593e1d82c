package natskv

import (
	"context"
	"errors"
	"sync"
	"time"
)

// maxAhead bounds the delete markers that are kept for a watch, about 100 MB of them.
const maxAhead = 1 << 19

// errBehind ends a watch that may have missed a delete marker, or that a replica serves which was cut off.
var errBehind = errors.New("natskv: delete markers may have expired before the watch reached them")

// ahead has the delete markers that a watch has yet to come to and that may have gone by then: a first copy may take
// longer than they last, because the bucket is large or its receiver slow. Without them the receiver would have what was
// deleted meanwhile for ever.
type ahead struct {
	// last and before are the last two looks at the leader, noted is the revision up to which markers were kept. Only
	// look uses them.
	last, before glance
	noted        uint64

	mu sync.Mutex
	// Everything below is protected by mu.
	reached uint64  // the revision that the watch has come to
	markers []Entry // in the order of their revisions, above reached
}

// glance is what a look at the leader showed.
type glance struct {
	at      time.Time
	newest  uint64 // the newest message of those that are watched
	reached uint64 // where the watch was
}

// begin is for a watch that begins when revision newest, or a later one, is the last.
func (a *ahead) begin(at time.Time, newest uint64) {
	a.before.at, a.last.at, a.noted = at, at, newest
}

// pass notes that the watch has come to a revision, and returns the markers that it has come past.
func (a *ahead) pass(rev uint64) []Entry {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reached = max(a.reached, rev)
	past := 0
	for past < len(a.markers) && a.markers[past].Rev <= rev {
		past++
	}
	gone := a.markers[:past]
	a.markers = a.markers[past:]
	return gone
}

func (a *ahead) position() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.reached
}

// keep keeps markers that the watch has not come to meanwhile, and reports whether there was room.
func (a *ahead) keep(markers []Entry) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(markers) > 0 && markers[0].Rev <= a.reached {
		markers = markers[1:]
	}
	a.markers = append(a.markers, markers...)
	return len(a.markers) <= maxAhead
}

// look takes in what the leader had at a moment. Where the watch is behind, fetch has to keep the markers that it has yet
// to come to. All that were written by the look before the last one have been received or kept by now; the others
// must not have gone yet.
func (a *ahead) look(at time.Time, newest uint64, fetch func(from uint64) bool) error {
	reached := a.position()
	if reached < a.last.newest {
		if reached == a.before.reached {
			return errBehind // it does not move
		}
		if !fetch(max(reached, a.noted) + 1) {
			return nil // the next look will, if there is time
		}
		a.noted = newest
	}
	if between(a.before.at, time.Now()) > MarkerLife-time.Minute {
		return errBehind
	}
	a.before, a.last = a.last, glance{at, newest, reached}
	return nil
}

// lookAhead looks at the leader from time to time until ctx ends.
func (w *watch) lookAhead(ctx context.Context) {
	tick := time.NewTicker(MarkerLife / 4)
	defer tick.Stop()
	for err := error(nil); err == nil; {
		select {
		case <-ctx.Done():
			return
		case at := <-tick.C:
			err = w.look(ctx, at)
		}
		if err != nil {
			w.breaks(err)
		}
	}
}

// look is one look. A leader that cannot be asked is asked the next time.
func (w *watch) look(ctx context.Context, at time.Time) error {
	filter, err := w.s.filter(w.exact)
	if err != nil {
		return err
	}
	seen := w.s.seen.mark()
	expiring, err := w.s.checkExpiring(ctx)
	if err != nil {
		return nil
	}
	if !expiring { // no marker written so far can disappear without a later one in its place
		w.ahead.begin(at, seen)
		return nil
	}
	newest, err := w.s.newestRev(ctx, filter)
	if err != nil {
		return nil
	}
	return w.ahead.look(at, newest, func(from uint64) bool {
		if from > newest {
			return true
		}
		var markers []Entry
		ctx, stop := context.WithTimeout(ctx, MarkerLife/8)
		defer stop()
		came := w.s.scan(ctx, w.exact, from, newest, func(c Change) bool {
			if c.Deleted && c.Rev >= from {
				markers = append(markers, c.Entry)
			}
			return len(markers) <= maxAhead
		})
		return came && w.ahead.keep(markers)
	})
}

// scan watches without values, from a revision on, until it has come to another one, and reports whether it did. 0 is
// from the beginning. A client whose account has an older broker gets what was before as well.
func (s *Store) scan(ctx context.Context, keyOrPrefix string, from, to uint64, step func(Change) bool) bool {
	reached, ready := uint64(0), false
	wctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w, err := s.startWatch(wctx, keyOrPrefix, watchOptions{headersOnly: true, from: from}, func(c Change) bool {
		reached, ready = max(reached, c.Rev), ready || c.Ready
		return step(c) && (!ready || reached < to)
	})
	if err != nil {
		return false
	}
	w.run(wctx, cancel)
	return ready && reached >= to
}
