package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/logs/pattern"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	parallelReads = 8
	// searchAttempts bounds how often a search begins again because a chunk was merged under it.
	searchAttempts = 8
)

// Position orders and identifies the events of a group.
type Position struct {
	Time   int64
	Stream uint64
	Seq    int64
}

func (p Position) compare(q Position) int {
	if p.Time != q.Time {
		return cmp.Compare(p.Time, q.Time)
	}
	return cmp.Or(cmp.Compare(p.Stream, q.Stream), cmp.Compare(p.Seq, q.Seq))
}

// Next returns the position just after p.
func (p Position) Next() Position { return Position{p.Time, p.Stream, p.Seq + 1} }

// Event is a stored event.
type Event struct {
	Position
	Ingested            int64
	StreamName, Message string
}

// Query asks for a page of events with Start <= time < End.
type Query struct {
	Streams    []*Stream
	Start, End int64
	Pattern    pattern.Pattern
	// The page has the first events at or after From, or with Backward the last ones before it.
	From     Position
	Backward bool
	// Limit is the most events. A page also ends at logsapi.MaxBatchBytes.
	Limit int
	// Budget, unless 0, is the time after which a forward search returns what it has.
	Budget time.Duration
}

// order sorts positions in the direction of the search.
func (q *Query) order(a, b Position) int {
	if q.Backward {
		return b.compare(a)
	}
	return a.compare(b)
}

// edge is a position that the search reaches no later than any event of a chunk.
func (q *Query) edge(c *chunk) Position {
	if q.Backward {
		return Position{Time: c.Last + 1}
	}
	if c.stream == nil {
		return Position{Time: c.First}
	}
	return Position{Time: c.First, Stream: c.stream.ID, Seq: c.Base}
}

// Search returns a page of events, oldest first. For a forward search next is the From of the next page, or nil.
func (s *Store) Search(ctx context.Context, q Query) (events []Event, next *Position, err error) {
	if !q.Backward {
		q.Start = max(q.Start, q.From.Time)
	} else if q.From.Time < q.End {
		q.End = q.From.Time + 1
	}
	q.Streams = slices.DeleteFunc(slices.Clone(q.Streams), func(st *Stream) bool {
		return st.Bytes == 0 && len(st.spans) == 0 || st.Last < q.Start || st.First >= q.End
	})
	for range searchAttempts {
		if events, next, err = s.search(ctx, &q); !errors.Is(err, objectstore.ErrNotFound) {
			break
		}
	}
	if q.Backward {
		slices.Reverse(events)
	}
	return events, next, err
}

// cut returns the events before end that fit into a page, and where that page ends. A nil end is none.
func (q *Query) cut(events []Event, end *Position) ([]Event, *Position) {
	slices.SortFunc(events, func(a, b Event) int { return q.order(a.Position, b.Position) })
	events = slices.CompactFunc(events, func(a, b Event) bool { return a.Position == b.Position })
	size := 0
	for i, e := range events {
		if end != nil && q.order(e.Position, *end) >= 0 {
			return events[:i], end
		}
		size += len(e.Message) + len(e.StreamName) + logsapi.EventOverhead
		if i == q.Limit || i > 0 && size > logsapi.MaxBatchBytes {
			return events[:i], new(e.Position)
		}
	}
	return events, end
}

// load returns the events of some chunks that a query wants.
func (s *Store) load(ctx context.Context, chunks []*chunk, q *Query) ([]Event, error) {
	found := make([][]Event, len(chunks))
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(parallelReads)
	for i, c := range chunks {
		readers.Go(func() error {
			data, err := s.data(ctx, c)
			if err != nil {
				return fmt.Errorf("read chunk %s: %w", c.key, err)
			}
			return s.codec.decode(data, q.Pattern, func(e Event, message []byte) error {
				e.Seq += c.Base
				st := c.owner(e.Seq)
				if st == nil {
					return nil
				}
				e.Stream = st.ID
				before := e.compare(q.From) < 0
				if e.Time >= q.Start && e.Time < q.End && before == q.Backward && q.Pattern.Match(message) {
					e.StreamName, e.Message = st.Name, string(message)
					found[i] = append(found[i], e)
				}
				return ctx.Err()
			})
		})
	}
	err := readers.Wait()
	return slices.Concat(found...), err
}
