package series

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/foundation/state/replog"
	"github.com/mulgadc/spinifex/foundation/state/streamview"
)

const (
	logOwner = "cloudwatch"
	logID    = "points"
	// appendedSubject tells the other daemons to catch up. It is only a hint.
	appendedSubject = "spinifex.series.appended"

	// readAhead is how many values are requested at a time.
	readAhead = 16
	// appendTimeout bounds one attempt to append, and commitTimeout all attempts for one record.
	appendTimeout = 2 * time.Second
	commitTimeout = 20 * time.Second
	retryPause    = 50 * time.Millisecond
	// followPause lets a daemon that only follows the log read several records at a time.
	followPause = 200 * time.Millisecond
)

// LogStream is the name of the log's stream.
const LogStream = "spinifex-log-" + logOwner + "-" + logID

// EmptyRecord returns a record of the log that changes nothing, for a salvage to store in place of a damaged one.
func EmptyRecord() ([]byte, error) { return new(record).encode() }

var errLogLost = errors.New("the log of metrics is missing or older than their bucket; restore a backup")

// catchUp applies every record that was acknowledged before the call. Concurrent callers share the requests.
func (s *Store) catchUp(ctx context.Context) error {
	if err := s.catchUps.Do(ctx, struct{}{}, struct{}{}); err != nil {
		return fmt.Errorf("read the log of metrics: %w", markUnavailable(err))
	}
	return nil
}

// markUnavailable gives the errors of an election the sentinel that buckets use, so that clients are told to retry.
func markUnavailable(err error) error {
	if kvstore.Away(err) || errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", kvsync.ErrUnavailable, err)
	}
	return err
}

// commitCatchUp runs in one goroutine at a time.
func (s *Store) commitCatchUp(ctx context.Context, _ struct{}, calls []*groupcommit.Call[struct{}]) (int, error) {
	log := s.log.Load()
	if log == nil {
		var err error
		log, err = s.open(ctx)
		if err == nil || errors.Is(err, errLogLost) {
			s.logLost.Store(err != nil)
		}
		if log == nil {
			return len(calls), err
		}
	}
	for {
		gap, err := s.replay(ctx, log)
		if gap != nil {
			err = s.skipGap(ctx, gap)
		}
		if gap == nil || err != nil {
			return len(calls), err
		}
	}
}

// open starts the head at the manifest. It returns no log and no error if no point was ever stored.
func (s *Store) open(ctx context.Context) (*kvstore.Log, error) {
	log, err := s.logs.Open(ctx, logID, s.writer)
	if errors.Is(err, streamview.ErrNoStream) {
		return nil, s.checkUnused(ctx)
	}
	if err != nil {
		return nil, err
	}
	var last numbered
	m, err := s.readManifest(ctx)
	if err == nil {
		last, err = askLog(ctx, log.Last)
	}
	if err == nil && last.number < m.Position {
		err = errLogLost
	}
	if err != nil {
		log.Close()
		return nil, err
	}
	s.restart(m)
	s.log.Store(log)
	return log, nil
}

// checkUnused tells a log that was never created from one that is lost.
func (s *Store) checkUnused(ctx context.Context) error {
	exists, err := kvstore.Exists(ctx, s.options.JetStream, Bucket)
	if !exists {
		return err
	}
	m, err := s.readManifest(ctx)
	if m.Position > 0 {
		return errLogLost
	}
	return err
}

// restart replaces the head with an empty one at a manifest.
func (s *Store) restart(m manifest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.head = newHead(m)
	for _, active := range s.active {
		active.complete = false
	}
	s.wakeLeader()
}

type numbered struct {
	number uint64
	stored []byte
}

func askLog(ctx context.Context, read func(context.Context) (uint64, []byte, error)) (numbered, error) {
	return natskv.Ask(ctx, func(ctx context.Context) (numbered, error) {
		number, stored, err := read(ctx)
		return numbered{number, stored}, err
	})
}

// nextRecord returns the first record after a position, or number 0.
func nextRecord(ctx context.Context, log *kvstore.Log, after uint64) (numbered, error) {
	return askLog(ctx, func(ctx context.Context) (uint64, []byte, error) { return log.Next(ctx, after) })
}

// replay applies the records after the head, up to the end of the log or the first gap.
func (s *Store) replay(ctx context.Context, log *kvstore.Log) (*replog.TrimmedError, error) {
	s.mu.Lock()
	applied := s.head.applied
	s.mu.Unlock()
	next := func(ctx context.Context, after uint64) (uint64, []byte, error) {
		found, err := nextRecord(ctx, log, after)
		return found.number, found.stored, err
	}
	for stored, err := range replog.Replay(ctx, next, applied, readAhead) {
		if gap, ok := errors.AsType[*replog.TrimmedError](err); ok {
			return gap, nil
		}
		if err != nil {
			return nil, err
		}
		r, err := decodeRecord(stored.Data)
		if err != nil {
			return nil, fmt.Errorf("record %d: %w", stored.Number, err)
		}
		s.apply(stored.Number, r, len(stored.Data))
	}
	return nil, nil
}

// skipGap continues although the log lacks some records. Normally the leader has folded and trimmed them while this
// daemon was behind. Otherwise they are lost, as in a backup that took very long.
func (s *Store) skipGap(ctx context.Context, gap *replog.TrimmedError) error {
	if _, err := s.bucket.Barrier(ctx); err != nil {
		return err
	}
	m, err := s.readManifest(ctx)
	if err != nil {
		return err
	}
	if m.Position >= gap.First {
		s.restart(m)
		return nil
	}
	s.logger.Warn("records are missing from the log of metrics; continuing", "first", gap.First, "last", gap.Last)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.head.applied = max(s.head.applied, gap.Last)
	return nil
}

// apply adds a record to the head, unless the head already has it.
func (s *Store) apply(number uint64, r *record, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if number != s.head.applied+1 {
		return
	}
	wasClean := s.head.dirtySince == 0
	s.head.apply(r, size)
	s.noteActive(r)
	if wasClean || s.mustFold() {
		s.wakeLeader()
	}
}

// appendRecord writes the record after a position and applies it.
func (s *Store) appendRecord(ctx context.Context, after uint64, r *record) error {
	stored, err := r.encode()
	if err != nil {
		return err
	}
	log := s.log.Load()
	switch err := replog.Commit(ctx, log, after, stored, appendTimeout); {
	case err == nil:
		s.apply(after+1, r, len(stored))
	case errors.Is(err, replog.ErrTrimmed) && isNextRecord(ctx, log, after, stored):
		// The server had lost the log's end. The next catch-up skips the gap, and a retry would count twice.
	default:
		return appendError(after+1, err)
	}
	s.streams.Hint(appendedSubject, []byte(s.writer)) // readers catch up without it
	return nil
}

// isNextRecord reports whether the first record after a position is known to have these bytes.
func isNextRecord(ctx context.Context, log *kvstore.Log, after uint64, stored []byte) bool {
	next, err := nextRecord(ctx, log, after)
	return err == nil && bytes.Equal(next.stored, stored)
}

func appendError(number uint64, err error) error {
	switch {
	case errors.Is(err, replog.ErrLeaderFull): // its successor may store the record
		return fmt.Errorf("append record %d: %w: %v", number, replog.ErrUnknownOutcome, err)
	case errors.Is(err, replog.ErrFull):
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return fmt.Errorf("append record %d: %w", number, err)
}
