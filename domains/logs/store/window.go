package store

import (
	"context"
	"slices"
	"time"
)

// window is a search in progress. It holds only the chunk records that the search reaches first, and lists the chunks
// again if they do not fill the page. It continues from a position, so merges between the listings hide no event.
type window struct {
	store *Store
	q     *Query
	keys  map[string][]byte
	// raw is the amount to read at once. It starts small, because the first chunks often fill the page.
	raw int

	// Events before from have been read. Chunks that begin at or after end, unless it is nil, may have been dropped.
	from   Position
	end    *Position
	chunks []*chunk
	bytes  int

	page []Event
	next *Position
}

func (s *Store) search(ctx context.Context, q *Query) (page []Event, next *Position, err error) {
	began := time.Now()
	w := &window{store: s, q: q, keys: map[string][]byte{}, raw: smallRaw}
	edge := q.From
	for {
		if len(w.chunks) == 0 {
			if err := w.list(ctx, edge); err != nil {
				return nil, nil, err
			}
		}
		if err := w.read(ctx); err != nil {
			return nil, nil, err
		}
		switch {
		case len(w.chunks) > 0:
			edge = q.edge(w.chunks[0])
		case w.end != nil:
			edge = *w.end
		default:
			return w.page, w.next, nil
		}
		if w.next != nil && q.order(edge, *w.next) >= 0 {
			return w.page, w.next, nil
		}
		if q.Budget > 0 && time.Since(began) > q.Budget && edge.compare(q.From) > 0 {
			page, next = q.cut(w.page, &edge)
			return page, next, nil
		}
	}
}

// list fills the empty window with the first chunks that may have events from a position on.
func (w *window) list(ctx context.Context, from Position) error {
	w.from = from
	w.end = nil
	start, end := w.q.Start, w.q.End
	if !w.q.Backward {
		start = max(start, from.Time)
	} else if from.Time < end {
		end = from.Time + 1
	}
	add := func(c *chunk) error {
		if c.First >= end || c.Last < start || w.end != nil && w.q.order(w.q.edge(c), *w.end) >= 0 {
			return nil
		}
		w.chunks = append(w.chunks, c)
		w.bytes += c.memory()
		if w.bytes > w.store.windowBytes {
			return w.shrink(ctx)
		}
		return nil
	}
	if err := w.store.eachChunk(ctx, w.q.Streams, start, add); err != nil {
		return err
	}
	for _, c := range journalChunks(w.q.Streams) {
		if err := add(c); err != nil {
			return err
		}
	}
	w.sort()
	return nil
}

func (w *window) sort() {
	slices.SortFunc(w.chunks, func(a, b *chunk) int { return w.q.order(w.q.edge(a), w.q.edge(b)) })
}

// shrink frees a quarter of the window. It first reads the chunks that span from, so that end stays beyond from.
func (w *window) shrink(ctx context.Context) error {
	w.sort()
	for len(w.chunks) > 0 && w.q.order(w.q.edge(w.chunks[0]), w.from) <= 0 {
		if err := w.read(ctx); err != nil {
			return err
		}
	}
	for w.bytes > w.store.windowBytes*3/4 {
		last := len(w.chunks) - 1
		w.end = new(w.q.edge(w.chunks[last]))
		w.bytes -= w.chunks[last].memory()
		w.chunks = slices.Delete(w.chunks, last, last+1)
	}
	return nil
}

// read moves the events of the first few chunks to the page.
func (w *window) read(ctx context.Context) error {
	n := 0
	for left := w.raw; n < len(w.chunks) && n < 32*parallelReads && left > 0; n++ {
		left -= w.chunks[n].Raw
		w.bytes -= w.chunks[n].memory()
	}
	w.raw = min(2*w.raw, parallelReads*mergedRaw)
	// Not from the cache, so that disabling a key takes effect immediately.
	if err := w.store.openKeys(ctx, w.chunks[:n], w.keys, false); err != nil {
		return err
	}
	found, err := w.store.load(ctx, w.chunks[:n], w.q)
	if err != nil {
		return err
	}
	w.page, w.next = w.q.cut(append(w.page, found...), w.next)
	clear(w.chunks[:n])
	w.chunks = w.chunks[n:]
	return nil
}

// memory estimates the size of a decoded record.
func (c *chunk) memory() int {
	const recordBytes = 400
	return recordBytes + len(c.inline)
}
