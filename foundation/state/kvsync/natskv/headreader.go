package natskv

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Bounds of one batch that is moved.
const (
	moveMessages = MaxBatch - 1
	moveBytes    = 1 << 20
)

const (
	// hintsAtOnce is how many revisions one scan collects.
	hintsAtOnce = 10_000
	// prefetchTimeout bounds the requests for one batch.
	prefetchTimeout = 15 * time.Second
)

// headReader reads the oldest messages of a stream, skipping none: each is the leader's answer to the question which
// message follows the one before it. To ask many such questions at once, it guesses the revisions from a scan of some
// replica. A wrong guess costs a round trip and nothing else.
type headReader struct {
	s      *Store
	before time.Time // later messages are not read
	hints  []uint64  // revisions in ascending order
	ahead  int       // how many messages to request at once; fewer where values are large
}

// read returns a batch that begins with the stream's first message. It is empty if that message is too young.
func (h *headReader) read(ctx context.Context) ([]Entry, error) {
	var entries []Entry
	var successors map[uint64]*jetstream.RawStreamMsg
	var after uint64
	for size := 0; len(entries) < moveMessages && size < moveBytes; {
		msg := successors[after]
		if msg == nil {
			var err error
			if msg, err = h.s.nextMessage(ctx, ">", after); err != nil {
				return nil, err
			}
		}
		if msg == nil || !msg.Time.Before(h.before) {
			break
		}
		if successors == nil {
			successors = h.prefetch(ctx, msg.Sequence)
		}
		entries = append(entries, h.s.entryOf(msg))
		after = msg.Sequence
		size += len(msg.Data)
	}
	h.ahead = min(2*len(entries), moveMessages)
	return entries, nil
}

// prefetch returns the successors of the messages that probably come first, by the revisions of those.
func (h *headReader) prefetch(ctx context.Context, first uint64) map[uint64]*jetstream.RawStreamMsg {
	passed, _ := slices.BinarySearch(h.hints, first)
	if h.hints = h.hints[passed:]; len(h.hints) == 0 {
		h.scan(ctx, first)
	}
	revs := h.hints[:min(len(h.hints), h.ahead-1)]
	msgs := make([]*jetstream.RawStreamMsg, len(revs))
	// Each is requested once: repeating so many requests would only add to the load of a slow server.
	ctx, cancel := context.WithTimeout(ctx, prefetchTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i, rev := range revs {
		wg.Go(func() { // after an error, read asks again
			msgs[i], _ = h.s.stream.GetMsg(ctx, rev+1, jetstream.WithGetMsgSubject(">"))
		})
	}
	wg.Wait()
	successors := make(map[uint64]*jetstream.RawStreamMsg, len(revs))
	for i, rev := range revs {
		successors[rev] = msgs[i]
	}
	return successors
}

// scan collects hints from a revision on. One that fails leaves fewer.
func (h *headReader) scan(ctx context.Context, from uint64) {
	ctx, stop := context.WithTimeout(ctx, markersTimeout)
	defer stop()
	h.s.scan(ctx, "", from, 0, func(c Change) bool {
		if !c.Ready {
			h.hints = append(h.hints, c.Rev)
		}
		return len(h.hints) < hintsAtOnce
	})
}
