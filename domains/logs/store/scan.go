package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/logs/pattern"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// Scan calls visit once for each unexpired event of a group with start <= time < end, in no particular order but
// roughly newest first. It holds only a few chunks at a time. It returns the KMS data keys that it has used.
func (s *Store) Scan(ctx context.Context, g *Group, start, end int64, visit func(Event) error) ([]*DataKey, error) {
	streams, err := s.Streams(ctx, g, "")
	if err != nil {
		return nil, err
	}
	sc := &scan{
		store: s, start: max(start, g.Horizon(time.Now())), end: end, visit: visit,
		opened: map[string][]byte{}, seen: map[*Stream]seqSet{},
	}
	streams = slices.DeleteFunc(streams, func(st *Stream) bool { return st.Last < sc.start || st.First >= end })
	if err := sc.read(ctx, journalChunks(streams)); err != nil {
		return nil, err
	}
	slices.SortFunc(streams, newestFirst)
	for some := range slices.Chunk(streams, scanStreams) {
		for range searchAttempts {
			// After a chunk has gone, its stream and the following ones are listed again.
			if some, err = sc.readStreams(ctx, some); !errors.Is(err, objectstore.ErrNotFound) {
				break
			}
		}
		if err != nil {
			break
		}
	}
	return sc.keys, err
}

// scanStreams is the number of streams whose chunk records a scan holds at a time.
const scanStreams = 2000

func newestFirst(a, b *Stream) int {
	return cmp.Or(cmp.Compare(b.Last, a.Last), cmp.Compare(a.ID, b.ID))
}

type scan struct {
	store      *Store
	start, end int64
	visit      func(Event) error

	opened map[string][]byte
	keys   []*DataKey
	// seen drops the events that a concurrent flush or merge shows twice. It forgets a stream when the next begins.
	seen    map[*Stream]seqSet
	current *Stream
	done    map[*Stream]bool
}

// seqSet is a bitmap of sequence numbers.
type seqSet map[int64]uint64

// add reports whether the number is new.
func (set seqSet) add(seq int64) bool {
	word, bit := set[seq/64], uint64(1)<<(seq%64)
	set[seq/64] = word | bit
	return word&bit == 0
}

// readStreams reads the chunks of one stream after another, and returns the streams that it has not finished.
func (sc *scan) readStreams(ctx context.Context, streams []*Stream) ([]*Stream, error) {
	chunks, err := sc.store.chunks(ctx, streams, sc.start)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(chunks, func(a, b *chunk) int {
		return cmp.Or(newestFirst(a.stream, b.stream), cmp.Compare(b.Last, a.Last))
	})
	sc.current = nil
	sc.done = map[*Stream]bool{}
	err = sc.read(ctx, chunks)
	return slices.DeleteFunc(streams, func(st *Stream) bool { return sc.done[st] }), err
}

func (sc *scan) read(ctx context.Context, chunks []*chunk) error {
	chunks = slices.DeleteFunc(chunks, func(c *chunk) bool { return c.First >= sc.end || c.Last < sc.start })
	for some := range slices.Chunk(chunks, parallelReads) {
		// Not from the cache, so that disabling a key takes effect immediately.
		if err := sc.store.openKeys(ctx, some, sc.opened, false); err != nil {
			return err
		}
		data := make([][]byte, len(some))
		var readers errgroup.Group
		for i, c := range some {
			readers.Go(func() (err error) {
				if data[i], err = sc.store.data(ctx, c); err != nil {
					return fmt.Errorf("read chunk %s: %w", c.key, err)
				}
				return nil
			})
		}
		if err := readers.Wait(); err != nil {
			return err
		}
		for i, c := range some {
			if err := sc.decode(ctx, c, data[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (sc *scan) decode(ctx context.Context, c *chunk, data []byte) error {
	id := c.Key.kmsID()
	if id != "" && !slices.ContainsFunc(sc.keys, func(k *DataKey) bool { return k.kmsID() == id }) {
		sc.keys = append(sc.keys, c.Key)
	}
	if sc.current != nil && sc.current != c.stream {
		delete(sc.seen, sc.current)
		sc.done[sc.current] = true
	}
	sc.current = c.stream
	return sc.store.codec.decode(data, pattern.Pattern{}, func(e Event, message []byte) error {
		e.Seq += c.Base
		st := c.owner(e.Seq)
		if st == nil || e.Time < sc.start || e.Time >= sc.end {
			return nil
		}
		seen := sc.seen[st]
		if seen == nil {
			seen = seqSet{}
			sc.seen[st] = seen
		}
		if !seen.add(e.Seq) {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		e.Stream = st.ID
		e.StreamName = st.Name
		e.Message = string(message)
		return sc.visit(e)
	})
}
