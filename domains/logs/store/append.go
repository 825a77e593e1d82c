package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// inlineBytes is the largest chunk that is kept in its row, which saves the write of a blob.
	inlineBytes = 2 << 10
	// Chunks below smallRaw are merged into ones of up to mergedRaw, after every mergeEvery of them.
	smallRaw, mergedRaw, mergeEvery = 256 << 10, 1 << 20, 32
	// txChunks is how many chunks one transaction may remove.
	txChunks = 40
	// A stream remembers so many batches, by so many bytes each.
	recentBatches, batchHash = 16, 8
)

var (
	errRepeated = errors.New("the batch is already stored")
	errReplaced = errors.New("another process has replaced a chunk")
)

// appendChunk stores events as a chunk of their own, and returns the sequence number after them. It does nothing if one
// of the stream's last batches had the same id, unless that is empty.
func (s *Store) appendChunk(ctx context.Context, st *Stream, id string, batch []logsapi.Event) (int64, error) {
	if len(batch) == 0 {
		return 0, nil
	}
	now, events := time.Now().UnixMilli(), make([]Event, len(batch))
	for i, e := range batch {
		events[i] = Event{Position: Position{Time: max(e.Time, 0), Seq: int64(i)}, Ingested: now, Message: e.Message}
	}
	c, err := s.seal(ctx, events, inlineBytes, st.groupKey)
	if err != nil {
		return 0, err
	}
	var due bool
	err = s.editStream(ctx, st, func(tx *btree.Tx, st *Stream) (err error) {
		if st.repeats(hashID(id)) {
			return errRepeated
		}
		c.Base = st.Events
		if s.combine() || st.Flushed > 0 { // the events must sort after those that went through the journal
			if c.Base, err = reserve(tx, st.Group, len(events)); err != nil {
				return err
			}
		}
		c.key = fmt.Sprintf("%s%016x", chunkKey(st, c.Last), c.Base)
		st.count(int64(len(events)), c.First, c.Last, now)
		due = st.countSmall(c)
		return c.add(tx, st)
	})
	switch {
	case errors.Is(err, errRepeated):
		s.discardRejected(ctx, st, err, c)
		return 0, nil
	case errors.Is(err, ErrNoStream):
		s.discard(ctx, c)
	case err == nil && due: // the writer pays, so merging cannot fall behind
		_ = s.compact(ctx, st) // the events are stored, and Maintain tries again
	}
	return c.Base + int64(len(events)), err
}

// count adds events, whose times range from first to last, to the stream's totals.
func (st *Stream) count(events, first, last, ingested int64) {
	if st.Events == 0 || first < st.First {
		st.First = first
	}
	st.Events += events
	st.Last = max(st.Last, last)
	st.Ingested = max(st.Ingested, ingested)
}

// countSmall counts a new chunk if it is small, and reports whether the stream is then due for a merge.
func (st *Stream) countSmall(c *chunk) bool {
	if !c.small() {
		return false
	}
	st.Small++
	return st.Small%mergeEvery == 0
}

// hashID returns what a stream remembers of a batch's ID, or nil if that is empty.
func hashID(id string) []byte {
	if id == "" {
		return nil
	}
	sum := sha256.Sum256([]byte(id))
	return sum[:batchHash]
}

// repeats reports whether the stream has seen a batch, and remembers it if not.
func (st *Stream) repeats(hash []byte) bool {
	if hash != nil && bytes.Contains(st.Recent, hash) {
		return true
	}
	st.remember(hash)
	return false
}

func (st *Stream) remember(hash []byte) {
	if hash != nil {
		st.Recent = append(st.Recent[max(0, len(st.Recent)-(recentBatches-1)*batchHash):], hash...)
	}
}

func (c *chunk) small() bool { return c.Raw < smallRaw || c.Blob == "" }

// compact merges a stream's small chunks and moves all data out of the rows.
func (s *Store) compact(ctx context.Context, st *Stream) error {
	st = &Stream{ID: st.ID, Group: st.Group, Name: st.Name} // a stream's journal would hide newer events from the merge
	chunks, err := s.chunks(ctx, []*Stream{st}, 0)
	for err == nil && len(chunks) > 0 {
		n := runLength(chunks)
		if n > 1 || chunks[0].Blob == "" {
			err = s.merge(ctx, st, chunks[:n])
		}
		if errors.Is(err, objectstore.ErrNotFound) { // one lost blob must not keep all later events in the rows
			n, err = 1, nil
		}
		if errors.Is(err, ErrKeyRefused) { // these chunks stay as they are until their key is enabled again
			err = nil
		}
		chunks = chunks[n:]
	}
	return err
}

// runLength returns how many of the first chunks make one. They lie within a day, because a chunk expires as a whole.
func runLength(chunks []*chunk) int {
	raw := 0
	for i, c := range chunks {
		if raw += c.Raw; !c.small() || raw > mergedRaw || i == txChunks || c.Last-chunks[0].First > Day {
			return max(i, 1)
		}
		if c.Key.kmsID() != chunks[0].Key.kmsID() { // events keep the KMS key that they were written with
			return i
		}
	}
	return len(chunks)
}

func (s *Store) merge(ctx context.Context, st *Stream, run []*chunk) error {
	if err := s.openKeys(ctx, run, map[string][]byte{}, true); err != nil {
		return err
	}
	events, err := s.load(ctx, run, &Query{End: math.MaxInt64})
	if err != nil {
		return err
	}
	merged, err := s.seal(ctx, events, 0, run[0].Key)
	if err != nil {
		return err
	}
	merged.key = run[len(run)-1].key
	err = s.replace(ctx, st, run, func(tx *btree.Tx, st *Stream) error {
		retire(tx, run, merged)
		return merged.add(tx, st)
	})
	if errors.Is(err, errReplaced) || errors.Is(err, ErrNoStream) {
		s.discardRejected(ctx, st, err, merged)
	}
	return err
}

// replace removes chunks, in one transaction with then. Their blobs remain.
func (s *Store) replace(ctx context.Context, st *Stream, old []*chunk, then func(*btree.Tx, *Stream) error) error {
	return s.editStream(ctx, st, func(tx *btree.Tx, st *Stream) error {
		for _, c := range old {
			if !c.remove(tx, st) {
				return errReplaced
			}
		}
		return then(tx, st)
	})
}
