package functions

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

// jobs tracks the work that shared runs in the background. The zero value is ready for use.
type jobs struct {
	calls singleflight.Group

	mu      sync.Mutex
	stopped bool
	running map[string]job
}

type job struct {
	cancel context.CancelCauseFunc
	done   chan struct{}
}

// shared runs work once for all concurrent callers with the same key. It continues when a caller gives up, so that work
// that takes longer than any caller waits still finishes.
func shared[T any](
	ctx context.Context, group *jobs, key string, timeout time.Duration, work func(context.Context) (T, error),
) (none T, _ error) {
	done := group.calls.DoChan(key, func() (any, error) {
		ctx, finish, err := group.begin(context.WithoutCancel(ctx), key)
		if err != nil {
			return none, err
		}
		defer finish()
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return work(ctx)
	})
	select {
	case result := <-done:
		return result.Val.(T), result.Err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

func (j *jobs) begin(ctx context.Context, key string) (_ context.Context, finish func(), _ error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.stopped {
		return nil, nil, errStopping
	}
	if j.running == nil {
		j.running = map[string]job{}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	j.running[key] = job{cancel: cancel, done: done}
	return ctx, func() {
		cancel(nil)
		j.mu.Lock()
		defer j.mu.Unlock()
		delete(j.running, key)
		close(done)
	}, nil
}

// stop cancels all work, refuses new work, and waits, so that no child process outlives the agent.
func (j *jobs) stop(ctx context.Context) error {
	j.mu.Lock()
	j.stopped = true
	running := slices.Collect(maps.Values(j.running))
	j.mu.Unlock()
	for _, job := range running {
		job.cancel(errStopping)
	}
	for _, job := range running {
		select {
		case <-job.done:
		case <-ctx.Done():
			return fmt.Errorf("wait for a cancelled build or download: %w", context.Cause(ctx))
		}
	}
	return nil
}
