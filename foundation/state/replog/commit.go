package replog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// After these errors of [Commit], the record is not in the log and never will be. The exception is [ErrLeaderFull].
var (
	// ErrLostRace means that another writer's record has the number.
	ErrLostRace = errors.New("another writer has appended to the log")
	// ErrFull means that the log or its server has reached a storage limit.
	ErrFull = errors.New("the log is full")
	// ErrTooLarge means that the record exceeds the size limit of the log.
	ErrTooLarge = errors.New("the record is too large for the log")
)

// ErrLeaderFull is for a [Log] whose leader is full and steps down. Commit then waits for a successor that has room.
// If the leader was already deposed, that successor may have stored the record.
var ErrLeaderFull = fmt.Errorf("%w on its leader", ErrFull)

var (
	// ErrUnknownOutcome means that the record may be in the log, or may still arrive there.
	ErrUnknownOutcome = kvsync.ErrUnknownOutcome
	// ErrRetryRefused means that the outcome is unknown because the log had no room for another attempt.
	ErrRetryRefused = errors.New("the log refused a retry")
	// ErrRegressed means that the log ends before a record that the writer has seen, as after a restore.
	ErrRegressed = errors.New("the log has lost records")
)

const (
	// The pause between attempts starts short, because a competing record needs only a disk sync to become readable.
	minPause = time.Millisecond
	maxPause = 50 * time.Millisecond
	// conflictsBeforeCheck is the number of conflicts without a winner after which Commit checks where the log ends.
	conflictsBeforeCheck = 12
)

// Log is a sequence of records numbered from 1, whose oldest records may be trimmed. kvstore.Log implements it.
type Log interface {
	// Append makes one attempt to write record after+1. Its error matches kvsync.ErrRevisionMismatch if after is not
	// the last record or another append is in progress. After ErrFull and ErrTooLarge, this attempt has written
	// nothing. After any other error it may write the record, even later.
	Append(ctx context.Context, after uint64, record []byte) error
	// Next returns the first retained record whose number is greater than after, or number 0 if there is none.
	Next(ctx context.Context, after uint64) (uint64, []byte, error)
	// Last returns the last record, or number 0 if the log is empty.
	Last(ctx context.Context) (uint64, []byte, error)
}

// Commit writes record as number after+1, at most once. It repeats the same bytes until the log shows which writer got
// that number, so they must differ from those of every other call: include a nonce. timeout bounds each request,
// and the wait after [ErrLeaderFull].
//
// An error matches exactly one of [ErrLostRace], [ErrFull], [ErrTooLarge] and [ErrUnknownOutcome]. The outcome is
// unknown in these cases:
//   - ctx has ended.
//   - The log refused a later attempt, while an earlier one may still arrive. The error also matches
//     [ErrRetryRefused].
//   - The record with that number was trimmed. The error also matches [ErrTrimmed].
//   - The log ends before after. The error also matches [ErrRegressed].
func Commit(ctx context.Context, log Log, after uint64, record []byte, timeout time.Duration) error {
	log = timeoutLog{log, timeout}
	conflicts := 0
	pause := minPause
	began := time.Now()
	mayArrive := false // whether any attempt may have been stored, or still be
	for {
		err := log.Append(ctx, after, record)
		refused := errors.Is(err, ErrFull) || errors.Is(err, ErrTooLarge)
		leaderFull := errors.Is(err, ErrLeaderFull)
		successorExpected := leaderFull && time.Since(began) < timeout
		if err == nil || refused && !mayArrive && !leaderFull {
			return err
		}
		mayArrive = mayArrive || !refused
		// Even a conflict of the first attempt is checked: a deposed leader may reject what its successor stores.
		if refused && !successorExpected || errors.Is(err, kvsync.ErrRevisionMismatch) {
			number, winner, readErr := log.Next(ctx, after)
			switch {
			case readErr != nil:
				err = readErr
			case number == after+1 && bytes.Equal(winner, record):
				return nil
			case number == after+1:
				return ErrLostRace
			case number != 0:
				return fmt.Errorf("%w: %w", ErrUnknownOutcome, &TrimmedError{First: after + 1, Last: number - 1})
			case refused && !mayArrive:
				return err
			case refused:
				// Waiting for space could block the only writer that would trim the log.
				return fmt.Errorf("%w: %w", ErrRetryRefused, unknownOutcome(err))
			default:
				conflicts++
			}
		}
		if conflicts == conflictsBeforeCheck {
			conflicts = 0
			if last, _, err := log.Last(ctx); err == nil && last < after {
				return fmt.Errorf("%w: %w: it ends at record %d, not %d", ErrUnknownOutcome, ErrRegressed, last, after)
			}
		}
		if retry.Sleep(ctx, pause) != nil {
			return unknownOutcome(err)
		}
		pause = min(pause*3/2, maxPause)
	}
}

// unknownOutcome keeps only the text of the last attempt's error, which callers must not mistake for the outcome.
func unknownOutcome(last error) error {
	return fmt.Errorf("%w: last attempt: %v", ErrUnknownOutcome, last)
}

// timeoutLog bounds each request. JetStream never responds to one that arrives during an election.
type timeoutLog struct {
	log     Log
	timeout time.Duration
}

func (l timeoutLog) Append(ctx context.Context, after uint64, record []byte) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return l.log.Append(ctx, after, record)
}

func (l timeoutLog) Next(ctx context.Context, after uint64) (uint64, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return l.log.Next(ctx, after)
}

func (l timeoutLog) Last(ctx context.Context) (uint64, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return l.log.Last(ctx)
}
