package replog

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
)

// ErrTrimmed matches every [TrimmedError].
var ErrTrimmed = errors.New("records were trimmed from the log")

// TrimmedError means that the log no longer has the records First to Last. It continues with Last+1.
type TrimmedError struct{ First, Last uint64 }

// Error names the missing records.
func (e *TrimmedError) Error() string {
	return fmt.Sprintf("%v: %d to %d", ErrTrimmed, e.First, e.Last)
}

// Unwrap returns ErrTrimmed.
func (e *TrimmedError) Unwrap() error { return ErrTrimmed }

// Record is an entry of a log.
type Record struct {
	Number uint64
	Data   []byte
}

// NextFunc is the Next method of a [Log], with the timeouts and retries that the caller wants.
type NextFunc func(ctx context.Context, after uint64) (uint64, []byte, error)

// Replay yields the records from number after+1 to the end of the log, in order and without gaps. It stops after the
// first error, which is a [TrimmedError] or an error of next.
//
// It starts with one call of next, which is all that a reader needs if it is up to date, and then makes up to
// readAhead calls at a time. With a readAhead of 0, all calls are made in the caller's goroutine.
func Replay(ctx context.Context, next NextFunc, after uint64, readAhead int) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		var reads sync.WaitGroup
		defer reads.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var pending []chan readResult // for the numbers that follow the current one
		window := 1
		for number := after + 1; ; number++ {
			var result readResult
			if len(pending) == 0 {
				result = read(ctx, next, number)
			} else {
				result = <-pending[0]
				pending = pending[1:]
			}
			if result.err != nil {
				yield(Record{}, result.err)
				return
			}
			if result.record.Number == 0 {
				return
			}
			// Small batches must be used up first, so that a short replay makes few calls past the end of the log.
			refill := len(pending) == 0 || window == readAhead
			if refill {
				window = min(2*window, readAhead)
			}
			for refill && len(pending) < window {
				done := make(chan readResult, 1)
				pending = append(pending, done)
				ahead := number + uint64(len(pending))
				reads.Go(func() { done <- read(ctx, next, ahead) })
			}
			if !yield(result.record, nil) {
				return
			}
		}
	}
}

type readResult struct {
	record Record
	err    error
}

// read returns the record with a number, or the zero Record if the log ends before it.
func read(ctx context.Context, next NextFunc, number uint64) readResult {
	found, data, err := next(ctx, number-1)
	switch {
	case err != nil:
		return readResult{err: err}
	case found != 0 && found != number:
		return readResult{err: &TrimmedError{First: number, Last: found - 1}}
	}
	return readResult{record: Record{Number: found, Data: data}}
}
