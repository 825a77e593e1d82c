package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/state/btree"
)

const (
	// flushRaw bounds the uncompressed events that a flush holds in memory.
	flushRaw        = 4 << 20
	parallelFlushes = 16
	// stallWeight is the weight from which a failed flush stalls the journal.
	stallWeight  = 3 * flushBacklog
	stallTimeout = 5 * time.Second
)

// flush moves the events of a group's journal into chunks of their streams, and then deletes them from the journal.
//
// Each stream records how far it is flushed in the transaction that adds its chunks. So a flush can stop at any point,
// and any number of processes can flush at once.
//
// Every reader holds the whole journal in memory, and the limit on stored bytes does not count it. So if a long journal
// cannot be flushed, for example because the object store is full, writes bypass it until a flush succeeds.
func (s *Store) flush(ctx context.Context, g *Group) error {
	release, err := s.flushing.Take(ctx, g.path())
	if err != nil {
		return err
	}
	defer release()
	j, err := s.readJournal(ctx, g.ID)
	if err != nil || len(j.rows) == 0 {
		return err
	}
	stalled := j.rows[len(j.rows)-1].Stalled
	err = s.flushJournal(ctx, g, j)
	switch {
	case err == nil && stalled:
		return s.setStalled(ctx, g.ID, false)
	case unlessRaced(err) != nil && !stalled && j.weight() >= stallWeight:
		// An object store that hangs has used up the caller's time.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stallTimeout)
		defer cancel()
		return errors.Join(err, s.setStalled(ctx, g.ID, true))
	}
	return err
}

func (s *Store) setStalled(ctx context.Context, group uint64, stalled bool) error {
	return s.table.Update(ctx, journalPrefix(group), func(tx *btree.Tx) error {
		newest, err := newestRow(tx, group)
		if err != nil || newest.key == "" || newest.Stalled == stalled {
			return err
		}
		newest.Stalled = stalled
		return newest.put(tx, group)
	})
}

// flushJournal flushes the rows of a journal, oldest first and a few at a time.
func (s *Store) flushJournal(ctx context.Context, g *Group, j *journal) error {
	if len(j.rows) == 1 && len(j.rows[0].Batches) == 0 {
		return nil
	}
	for rows := j.rows; len(rows) > 0; {
		n := 0
		for raw := 0; n < len(rows) && raw < flushRaw; n++ {
			raw += rows[n].Raw
		}
		if err := s.flushRows(ctx, g, &journal{rows: rows[:n], next: rows[n-1].Next}); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return nil
}

// flushRows flushes the oldest rows of a journal.
func (s *Store) flushRows(ctx context.Context, g *Group, j *journal) error {
	var names []string
	for _, row := range j.rows {
		for _, b := range row.Batches {
			names = append(names, b.Name)
		}
	}
	// The events of a stream that is not found are dropped, so the read must not be stale.
	if err := s.table.Barrier(ctx); err != nil {
		return err
	}
	streams, err := s.namedStreamRows(ctx, g, names)
	if err != nil {
		return err
	}
	j.replay(streams)
	chunks := journalChunks(streams)
	if err := s.openKeys(ctx, chunks, map[string][]byte{}, true); err != nil {
		return err
	}
	all, err := s.load(ctx, chunks, &Query{End: math.MaxInt64})
	if err != nil {
		return err
	}
	events := map[uint64][]Event{}
	for _, e := range all {
		events[e.Stream] = append(events[e.Stream], e)
	}
	var flushes errgroup.Group
	flushes.SetLimit(parallelFlushes)
	for _, st := range streams {
		if len(st.spans) > 0 {
			flushes.Go(func() error { return s.flushStream(ctx, st, events[st.ID], j.next) })
		}
	}
	if err := flushes.Wait(); err != nil {
		return err
	}
	return s.trimJournal(ctx, g.ID, j.next)
}

// flushStream stores the events that replay has found for a stream, which are all that it has in the journal before
// the sequence number next.
func (s *Store) flushStream(ctx context.Context, st *Stream, events []Event, next int64) error {
	chunks, err := s.sealRuns(ctx, st, events)
	if err != nil {
		s.discard(ctx, chunks...)
		return err
	}
	var due bool
	err = s.editStream(ctx, st, func(tx *btree.Tx, current *Stream) (err error) {
		if current.Flushed != st.Flushed {
			return errReplaced
		}
		current.Flushed = next
		for _, sp := range st.spans {
			current.remember(sp.batch.Hash)
			current.countBatch(sp.row, sp.batch)
		}
		due = false
		for _, c := range chunks {
			due = current.countSmall(c) || due
			err = cmp.Or(err, c.add(tx, current))
		}
		return err
	})
	switch {
	case errors.Is(err, ErrNoStream):
		s.discard(ctx, chunks...)
		return nil
	case errors.Is(err, errReplaced): // the other flush may have stopped earlier, so the rows must stay
		s.discardRejected(ctx, st, err, chunks...)
	case err == nil && due:
		_ = s.compact(ctx, st) // the events are stored, and Maintain tries again
	}
	return err
}

// sealRuns divides events into chunks as large as a merge would create. After an error it returns those that it has.
func (s *Store) sealRuns(ctx context.Context, st *Stream, events []Event) (chunks []*chunk, err error) {
	slices.SortFunc(events, func(a, b Event) int { return a.compare(b.Position) })
	for len(events) > 0 {
		n := 0
		for raw := 0; n < len(events) && raw < mergedRaw && events[n].Time-events[0].Time <= Day; n++ {
			raw += len(events[n].Message) + logsapi.EventOverhead
		}
		c, err := s.seal(ctx, events[:n], inlineBytes, nil) // no KMS key, as when the events were written
		if err != nil {
			return chunks, err
		}
		c.key = fmt.Sprintf("%s%016x", chunkKey(st, c.Last), events[0].Seq)
		chunks = append(chunks, c)
		events = events[n:]
	}
	return chunks, nil
}

// trimJournal removes the events before a sequence number. The last of their rows stays, empty, because it may be the
// journal's newest.
func (s *Store) trimJournal(ctx context.Context, group uint64, next int64) error {
	last := journalKey(group, next)
	for more := true; more; {
		err := s.table.Update(ctx, last, func(tx *btree.Tx) error {
			more = len(tx.DeleteSome(last+"\x00", btree.End(journalPrefix(group)))) > 0
			value, found := tx.Get(last)
			if !found {
				return nil
			}
			row, err := parseJournalRow(btree.Row{Key: last, Value: value})
			if err != nil || len(row.Batches) == 0 {
				return err
			}
			return (&journalRow{Next: next}).put(tx, group)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
