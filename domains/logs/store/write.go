package store

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
)

const (
	// Batches of up to journalBatchBytes go to the journal, and up to journalRowBytes of them share a row.
	journalBatchBytes = 16 << 10
	journalRowBytes   = 64 << 10
	// flushBacklog is the weight of rows after which a writer flushes the journal. It bounds the pages that every
	// read of the group scans.
	flushBacklog = 1 << 20
	// busyPageBytes is how large the newest page of a busy journal gets. A split takes as long as many plain commits.
	busyPageBytes = 64 << 10
	// A journal is busy if a row follows the previous one within busyGap.
	busyGap = 250 * time.Millisecond
)

// errHasKMSKey keeps a group out of the journal, where events under a disabled key would block the flush of all later
// ones.
var errHasKMSKey = errors.New("the log group has a KMS key")

// errStalled keeps a write out of a journal that cannot be flushed.
var errStalled = errors.New("the journal of the log group is stalled")

// Write is one batch of events for a stream, within the limits of logsapi.Batch.Split.
type Write struct {
	Account, Group, Stream string
	// ID, unless empty, makes the write do nothing if one of the stream's last batches had the same.
	ID     string
	Events []logsapi.Event
	// Accept, unless nil, returns the events to store, once the group and the stream are found.
	Accept func(*Group) ([]logsapi.Event, error)

	// Next is set by a write that stores events. It is the sequence number after them.
	Next int64
	// Stored are the events that a successful write has added, and StoredIn is their group. Neither may be changed.
	Stored   []logsapi.Event
	StoredIn *Group
	// StreamID is set with Stored.
	StreamID uint64
	// flush is set if this write has to flush the group's journal.
	flush *Group
}

func (w *Write) size() (bytes int) {
	for _, e := range w.Events {
		bytes += len(e.Message) + logsapi.EventOverhead
	}
	return bytes
}

func (w *Write) accepted(g *Group) ([]logsapi.Event, error) {
	if w.Accept == nil {
		return w.Events, nil
	}
	return w.Accept(g)
}

// Write stores a batch, all of it or none. Small batches that arrive together for one group share one commit.
func (s *Store) Write(ctx context.Context, w *Write) error {
	if s.combine() && w.size() <= journalBatchBytes {
		err := s.writes.Do(ctx, groupKey(w.Account, w.Group), w)
		if err == nil && w.flush != nil { // the writer pays, so flushing cannot fall behind
			_ = s.flush(ctx, w.flush) // the events are stored, and Maintain tries again
		}
		if !errors.Is(err, errHasKMSKey) && !errors.Is(err, errStalled) {
			return err
		}
	}
	g, err := s.Group(ctx, w.Account, w.Group)
	if err != nil {
		return err
	}
	streams, err := s.namedStreamRows(ctx, g, []string{w.Stream})
	if err != nil {
		return err
	}
	if len(streams) == 0 {
		return ErrNoStream
	}
	events, err := w.accepted(g)
	if err != nil {
		return err
	}
	w.Stored = nil
	w.Next, err = s.appendChunk(ctx, streams[0], w.ID, events)
	if w.Next > 0 {
		w.Stored, w.StoredIn = events, g
		w.StreamID = streams[0].ID
	}
	return err
}

// commitWrites appends one row with the events of all calls to their group's journal.
//
// It only reads the group and the streams. If one of them is deleted before the commit, the write counts as the earlier
// of the two, and its events go with the others.
func (s *Store) commitWrites(ctx context.Context, key string, calls []*groupcommit.Call[*Write]) (int, error) {
	g, err := s.loadGroup(ctx, key)
	if err != nil {
		return 0, err
	}
	if g.Key != nil {
		return 0, errHasKMSKey
	}
	names := make([]string, len(calls))
	for i, call := range calls {
		names[i] = call.Item.Stream
	}
	streams, err := s.namedStreamRows(ctx, g, names)
	if err != nil {
		return 0, err
	}
	row := &journalRow{Ingested: time.Now().UnixMilli()}
	events, writes := row.collect(g, streams, calls)
	if len(writes) == 0 {
		return len(calls), nil
	}
	sealed, err := s.seal(ctx, events, math.MaxInt, nil)
	if err != nil {
		return 0, err
	}
	row.chunk = *sealed
	for i := range row.Batches {
		row.Batches[i].First -= row.First
		row.Batches[i].Last -= row.First
	}
	if err := s.appendRow(ctx, g, row, len(events)); err != nil {
		return 0, err
	}
	next := row.Base
	for i, w := range writes {
		next += row.Batches[i].Events
		w.Next = next
	}
	if row.Backlog == 0 {
		writes[0].flush = g
	}
	return len(calls), nil
}

// collect adds a batch, with absolute times, for each call that has events to store. It returns the events and those
// calls' writes.
func (r *journalRow) collect(g *Group, streams []*Stream, calls []*groupcommit.Call[*Write]) ([]Event, []*Write) {
	byName := make(map[string]*Stream, len(streams))
	for _, st := range streams {
		byName[st.Name] = st
	}
	events := make([]Event, 0, len(calls)*len(calls[0].Item.Events))
	var writes []*Write
	for _, call := range calls {
		w := call.Item
		st := byName[w.Stream]
		if st == nil {
			call.Err = ErrNoStream
			continue
		}
		var accepted []logsapi.Event
		err := call.Run(func() (err error) {
			accepted, err = w.accepted(g)
			return err
		})
		// A retry of a batch that is still in the journal is stored again. Readers and the flush skip it.
		hash := hashID(w.ID)
		if err != nil || len(accepted) == 0 || st.repeats(hash) {
			continue
		}
		b := journalBatch{Stream: st.ID, Name: st.Name, Events: int64(len(accepted)), First: math.MaxInt64, Hash: hash}
		for _, e := range accepted {
			at := Position{Time: max(e.Time, 0), Seq: int64(len(events))}
			events = append(events, Event{Position: at, Ingested: r.Ingested, Message: e.Message})
			b.First = min(b.First, at.Time)
			b.Last = max(b.Last, at.Time)
		}
		r.Batches = append(r.Batches, b)
		w.Stored, w.StoredIn = accepted, g
		w.StreamID = st.ID
		writes = append(writes, w)
	}
	return events, writes
}

// appendRow numbers a row's events and stores it. It leaves the row's Backlog 0 if the caller has to flush.
func (s *Store) appendRow(ctx context.Context, g *Group, row *journalRow, events int) error {
	return s.table.Update(ctx, journalPrefix(g.ID), func(tx *btree.Tx) error {
		newest, err := newestRow(tx, g.ID)
		if err != nil {
			return err
		}
		if newest.Stalled {
			return errStalled
		}
		if newest.key == "" { // nothing would remove a journal that is started after its group was purged
			if current := btree.Get[Group](tx, g.key()); current == nil || current.ID != g.ID {
				return ErrNoGroup
			}
		}
		if row.Ingested-newest.Ingested < busyGap.Milliseconds() {
			tx.DelaySplits(busyPageBytes)
		}
		row.Base = newest.Next
		row.Next = row.Base + int64(events)
		row.Backlog = newest.Backlog + row.weight()
		if row.Backlog >= flushBacklog {
			row.Backlog = 0
		}
		return row.put(tx, g.ID)
	})
}
