package store

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/replog"
)

const (
	// A record takes no more calls once it has this many, or this many bytes.
	batchCalls, batchBytes = 512, 256 << 10

	retryPause  = 100 * time.Millisecond
	expiryEvery = 2 * time.Second
)

// ErrDiverged means that the log does not continue what the Store has seen: it was restored from a backup, or trimmed
// while the Store was cut off. A new Store reads it afresh.
var ErrDiverged = errors.New("the log is not contiguous with the local copy")

// Run reads the log and then serves calls until ctx ends or the log cannot be followed. It waits out a log that is away.
func (s *Store) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	defer loops.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := s.load(ctx); err != nil {
		return err
	}
	close(s.ready)
	loops.Go(func() { s.follow(ctx) })
	loops.Go(func() { s.trim(ctx) })
	expiry := time.NewTicker(expiryEvery)
	defer expiry.Stop()
	for {
		var batch []call
		select {
		case c := <-s.calls:
			batch = s.gather(c)
		case <-expiry.C:
			batch = s.expired()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if len(batch) > 0 {
			if err := s.commit(ctx, batch); err != nil {
				return err
			}
		}
	}
}

func (s *Store) load(ctx context.Context) error {
	last, err := persist(ctx, s, func() (Entry, error) { return s.log.Last(ctx) })
	if err != nil {
		return err
	}
	first := int64(1)
	if last.Number > 0 {
		r, err := unseal(s.key, last)
		if err != nil {
			return err
		}
		s.state.last = uint64(r.Floor) - 1
		_ = s.log.Trim(ctx, uint64(r.Floor)) // in case it is full; the loop trims again
		// The log may be from a backup, and clients must not meet a revision twice. Nothing writes once a microsecond.
		first = time.Now().UnixMicro()
	}
	for won := false; !won; {
		if err := s.catchUp(ctx, &pagedLog{store: s}); err != nil {
			return err
		}
		r, _ := s.decide(nil)
		first = max(r.Revision+1, first)
		r.Revision = first
		if won, err = s.append(ctx, r); err != nil {
			return err
		}
	}
	s.Compact(first) // events near the floor lack what was before them
	return nil
}

func (s *Store) gather(first call) []call {
	runtime.Gosched() // callers that are ready to run join this batch instead of waiting for the next
	batch := []call{first}
	for size := len(first.Key) + len(first.Value); size < batchBytes && len(batch) < batchCalls; {
		select {
		case c := <-s.calls:
			batch, size = append(batch, c), size+len(c.Key)+len(c.Value)
		default:
			return batch
		}
	}
	return batch
}

func (s *Store) expired() (batch []call) {
	now := time.Now().Unix()
	for key, item := range s.state.expiring {
		if item.Expires < now && len(batch) < 4*batchCalls {
			batch = append(batch, call{Write{Key: key, Revision: item.Modified, Delete: true}, make(chan outcome, 1)})
		}
	}
	return batch
}

func (s *Store) decide(batch []call) (*record, []outcome) {
	writes := make([]Write, len(batch))
	for i, c := range batch {
		writes[i] = c.Write
		writes[i].Delete = c.Delete || c.Key == "" // of a key that never exists
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.decide(writes, time.Now().Unix())
}

// commit answers a batch. An append that succeeds proves that the state was current; without one the log is asked.
func (s *Store) commit(ctx context.Context, batch []call) (err error) {
	for current := false; ; current = true {
		r, outcomes := s.decide(batch)
		settled := current
		if len(r.Changes) > 0 {
			settled, err = s.append(ctx, r)
		} else if !current {
			err = s.catchUp(ctx, &pagedLog{store: s})
		}
		if refused(err) || errors.Is(err, replog.ErrUnknownOutcome) {
			return s.refuse(ctx, batch, err)
		}
		if err != nil {
			return err
		}
		if settled {
			for i, c := range batch {
				c.answer <- outcomes[i]
			}
			return nil
		}
	}
}

func refused(err error) bool { return errors.Is(err, ErrNoSpace) || errors.Is(err, ErrTooLarge) }

// refuse fails the writes of a batch and answers its reads.
func (s *Store) refuse(ctx context.Context, batch []call, reason error) error {
	var reads []call
	for _, c := range batch {
		if c.Key == "" {
			reads = append(reads, c)
		} else {
			c.answer <- outcome{err: reason}
		}
	}
	return s.commit(ctx, reads)
}

// append reports whether the record, and not another Store's, has become the next. Either way it applies the winner.
func (s *Store) append(ctx context.Context, r *record) (won bool, err error) {
	after := s.state.last
	sealed, err := r.seal(s.key, after+1)
	if err != nil {
		return false, err
	}
	log := &pagedLog{store: s}
	err = replog.Commit(ctx, log, after, sealed, remoteTimeout)
	switch {
	case err == nil:
		s.apply(r, sealed)
		return true, nil
	case ctx.Err() != nil:
		return false, context.Cause(ctx)
	case errors.Is(err, replog.ErrLostRace):
		return false, s.catchUp(ctx, log)
	case errors.Is(err, replog.ErrTrimmed), errors.Is(err, replog.ErrRegressed):
		return false, fmt.Errorf("%w: %v", ErrDiverged, err)
	case errors.Is(err, replog.ErrFull):
		return false, ErrNoSpace
	case errors.Is(err, replog.ErrTooLarge):
		return false, ErrTooLarge
	}
	return false, err
}

// catchUp applies the records that this Store has not seen.
func (s *Store) catchUp(ctx context.Context, log *pagedLog) error {
	for stored, err := range replog.Replay(ctx, log.nextBuffered, s.state.last, 0) {
		if errors.Is(err, replog.ErrTrimmed) {
			return fmt.Errorf("%w: %w", ErrDiverged, err)
		}
		if err != nil {
			return err
		}
		r, err := unseal(s.key, Entry(stored))
		if err != nil {
			return err
		}
		if s.state.fingerprint != "" && s.state.fingerprint != string(r.Previous) {
			return fmt.Errorf("%w: record %d does not follow %d", ErrDiverged, stored.Number, s.state.last)
		}
		s.apply(r, stored.Data)
	}
	return nil
}

func (s *Store) apply(r *record, sealed []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.apply(r, sealed)
	for w := range s.watchers {
		w.notify(r)
	}
	if s.state.dropped > s.state.limits.Slack/2 {
		s.state.dropped = 0
		select {
		case s.trims <- struct{}{}:
		default:
		}
	}
}

// follow brings the writes of other Stores to this one's watches.
func (s *Store) follow(ctx context.Context) {
	for ctx.Err() == nil {
		if s.log.Await(ctx) != nil {
			_ = retry.Sleep(ctx, retryPause)
		}
		_, _ = s.submit(ctx, Write{}) // the commit loop reports what fails
	}
}

func (s *Store) trim(ctx context.Context) {
	for retry := (<-chan time.Time)(nil); ; {
		select {
		case <-s.trims:
		case <-retry:
		case <-ctx.Done():
			return
		}
		if retry = nil; s.trimToFloor(ctx) != nil { // as during a backup
			retry = time.After(time.Second)
		}
	}
}

// trimToFloor takes the floor from the log. The state's would destroy a log that has been restored meanwhile.
func (s *Store) trimToFloor(ctx context.Context) error {
	last, err := s.log.Last(ctx)
	if err != nil {
		return err
	}
	r, err := unseal(s.key, last)
	if err != nil {
		return err
	}
	return s.log.Trim(ctx, uint64(r.Floor))
}

// persist repeats a call of the log until it is answered.
func persist[T any](ctx context.Context, s *Store, try func() (T, error)) (T, error) {
	for reported := ""; ; _ = retry.Sleep(ctx, retryPause) {
		v, err := try()
		if err == nil || refused(err) || ctx.Err() != nil {
			return v, errors.Join(err, ctx.Err())
		}
		s.reportUnavailable(err, &reported)
	}
}

// reportUnavailable logs an error of the log, unless it repeats the one in reported.
func (s *Store) reportUnavailable(err error, reported *string) {
	if err.Error() != *reported {
		*reported = err.Error()
		s.logger.Error("the store's log is unavailable", "error", err)
	}
}
