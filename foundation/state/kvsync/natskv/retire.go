package natskv

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// movedHeader marks a copy that RetireMarkers wrote: "<revision> <Unix nanoseconds>" of the original write.
const movedHeader = "Spinifex-Moved"

const (
	opRetire = "retire markers"
	// moveConflicts bounds how often in a row a batch is read again because one of its keys was written.
	moveConflicts = 32
	// scanTimeout bounds a scan that may cover the whole bucket.
	scanTimeout = 5 * time.Minute
)

func formatMoved(e Entry) string { return fmt.Sprintf("%d %d", e.WriteRev(), e.Created.UnixNano()) }

func parseMoved(header string) (rev uint64, created time.Time, ok bool) {
	revText, timeText, found := strings.Cut(header, " ")
	if !found {
		return 0, time.Time{}, false
	}
	rev, revErr := strconv.ParseUint(revText, 10, 64)
	nanos, timeErr := strconv.ParseInt(timeText, 10, 64)
	return rev, time.Unix(0, nanos), revErr == nil && timeErr == nil
}

// Census counts the messages of a bucket.
type Census struct {
	// Live is the number of keys that have a value, including reserved keys.
	Live int
	// Markers is the number of delete markers that have not been retired.
	Markers int
	// Sequence is the last revision that was counted.
	Sequence uint64
}

// CountMarkers counts live keys and delete markers by reading every message header from any replica. Concurrent writes
// make the result approximate.
func (s *Store) CountMarkers(ctx context.Context) (Census, error) {
	ctx, stop := context.WithTimeout(ctx, scanTimeout)
	defer stop()
	var census Census
	complete := s.scan(ctx, "", 0, 0, func(c Change) bool {
		census.Sequence = max(census.Sequence, c.Rev)
		switch {
		case c.Ready:
		case !c.Deleted:
			census.Live++
		case c.MovedFrom == 0:
			census.Markers++
		}
		return true
	})
	if !complete {
		return Census{}, s.unsent("count markers", "", errors.New("the scan of the bucket did not finish"))
	}
	return census, nil
}

// Retired counts one batch of RetireMarkers.
type Retired struct {
	// Markers counts the markers replaced by expiring ones, and Values the values replaced by copies.
	Markers, Values int
}

// RetireMarkers moves the bucket's oldest messages to its end in atomic batches. A value is replaced by a copy (see
// Entry.MovedFrom), and a delete marker by one that expires after life. It stops at the first message that was younger
// than 4/3 of life when it was called, and calls progress after each batch. It stores no state, so it may be
// interrupted at any point, and concurrent calls are safe.
//
// The stream must allow TTLs (AllowMsgTTL). Readers assume that life is [MarkerLife]; other values are for tests. Never
// call it on a bucket of locks, where revisions are generations and markers reject delayed creates.
//
// The server leaves replaced values in its block files, and after a crash only a later message for the key hides them.
// A marker may therefore be removed only after the blocks before it have been deleted. That is why messages are read
// from the leader and moved strictly in order, including reserved keys.
func (s *Store) RetireMarkers(ctx context.Context, life time.Duration, progress func(Retired)) error {
	if life < time.Second {
		return &Error{Op: opRetire, Bucket: s.bucket, Err: fmt.Errorf("lifetime %s: must be 1s or more", life)}
	}
	if err := s.ready(ctx, opRetire, ""); err != nil {
		return err
	}
	reconnects := s.conn.Stats().Reconnects
	info, err := s.leaderInfo(ctx)
	if err != nil {
		return s.opError(opRetire, "", err, false)
	}
	if !info.Config.AllowMsgTTL {
		return &Error{Op: opRetire, Bucket: s.bucket, Err: errors.New("the stream does not allow TTLs")}
	}
	// Expiring markers before a message of this age have gone on all replicas, even on one whose clock is behind.
	head := headReader{s: s, before: info.TimeStamp.Add(-life - life/3), ahead: moveMessages}
	for conflicts := 0; ; {
		entries, err := head.read(ctx)
		if err != nil || len(entries) == 0 {
			return s.opError(opRetire, "", err, false)
		}
		if s.conn.Stats().Reconnects != reconnects { // a server that crashed may have older messages again
			return s.unsent(opRetire, "", nats.ErrDisconnected)
		}
		err = s.move(ctx, entries, life)
		if conflicts < moveConflicts && (errors.Is(err, kvsync.ErrRevisionMismatch) || Retryable(err)) {
			conflicts++ // one of the keys was written meanwhile
			continue
		}
		if err != nil {
			return err
		}
		conflicts = 0
		progress(countRetired(entries))
	}
}

func countRetired(entries []Entry) (r Retired) {
	for _, e := range entries {
		if e.Deleted {
			r.Markers++
		} else {
			r.Values++
		}
	}
	return r
}

// move writes copies of entries, all or none, on the condition that their keys have not been written since.
func (s *Store) move(ctx context.Context, entries []Entry, life time.Duration) error {
	batch := make([]Message, len(entries))
	msgs := make([]*nats.Msg, len(entries))
	for i, e := range entries {
		batch[i] = Message{Key: e.Key, Value: e.Value, Delete: e.Deleted, Expect: &e.Rev}
		msg, err := s.message(batch[i])
		if err != nil {
			return &Error{Op: opRetire, Bucket: s.bucket, Key: e.Key, Err: err}
		}
		msg.Header.Set(movedHeader, formatMoved(e))
		if e.Deleted {
			msg.Header.Set(jetstream.MsgTTLHeader, life.String())
		}
		msgs[i] = msg
	}
	_, err := s.commit(ctx, opRetire, batch, msgs)
	return err
}
