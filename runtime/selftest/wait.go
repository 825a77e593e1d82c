package selftest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

var errTimeout = errors.New("timed out")

func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("%w after %v", errTimeout, timeout))
}

// pendingError is a state that may still change.
type pendingError struct{ error }

func pending(format string, args ...any) error { return pendingError{fmt.Errorf(format, args...)} }

// await repeats try while it returns an error of pending. If ctx ends first, the error has the last such state.
func await(ctx context.Context, try func() error) error {
	var last error
	for pause := 50 * time.Millisecond; ; pause = min(pause*5/4, 2*time.Second) {
		err := try()
		_, again := errors.AsType[pendingError](err)
		switch {
		case err != nil && ctx.Err() != nil && last != nil: // a cancelled attempt says less than the one before it
		case again:
			last = err
		default:
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %s", context.Cause(ctx), last.Error())
		case <-time.After(pause):
		}
	}
}

// retryUnavailable repeats a direct use of the store while the store is unavailable, as during an election.
func retryUnavailable(ctx context.Context, try func() error) error {
	return await(ctx, func() error {
		err := try()
		if kvstore.Away(err) {
			return pendingError{err}
		}
		return err
	})
}

// settle repeats something that should work almost immediately, for a third of the run's timeout.
func (s *session) settle(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := withTimeout(ctx, s.Timeout/3)
	defer cancel()
	return await(ctx, func() error {
		if err := try(ctx); err != nil {
			return pendingError{err}
		}
		return nil
	})
}
