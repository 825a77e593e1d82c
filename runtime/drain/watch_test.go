package drain

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestElectionsRunOnlyWhileTheNodeIsNotDrained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewWatch(nil, "n1", slog.New(slog.DiscardHandler))
		running, terms := false, 0
		elect := d.Guard(func(ctx context.Context) error {
			running, terms = true, terms+1
			<-ctx.Done()
			running = false
			return context.Cause(ctx)
		})
		end := errors.New("end")
		ctx, cancel := context.WithCancelCause(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- elect(ctx) }()
		synctest.Wait()
		require.False(t, running, "it is not known whether the node is drained")
		for i, step := range []struct {
			drained, runs bool
			terms         int
		}{{true, false, 0}, {false, true, 1}, {false, true, 1}, {true, false, 1}, {false, true, 2}} {
			d.set(step.drained)
			synctest.Wait()
			assert.Equal(t, step.runs, running, i)
			assert.Equal(t, step.terms, terms, i)
		}
		cancel(end)
		require.ErrorIs(t, <-ended, end)

		broken := errors.New("broken")
		fails := d.Guard(func(context.Context) error { return broken })
		require.ErrorIs(t, fails(t.Context()), broken)
	})
}

func TestSuspend_StopsElectionsWithoutDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewWatch(nil, "n1", slog.New(slog.DiscardHandler))
		d.set(false)
		running := false
		elect := d.Guard(func(ctx context.Context) error {
			running = true
			<-ctx.Done()
			running = false
			return context.Cause(ctx)
		})
		go func() { _ = elect(t.Context()) }()
		for _, suspended := range []bool{false, true, false} {
			d.Suspend(suspended)
			synctest.Wait()
			assert.Equal(t, !suspended, running)
			assert.False(t, d.IsDrained())
		}
	})
}

func TestAwaitKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewWatch(nil, "n1", slog.New(slog.DiscardHandler))
		drained := make(chan bool, 1)
		go func() { drained <- d.AwaitKnown(t.Context()) == nil && d.IsDrained() }()
		synctest.Wait()
		require.Empty(t, drained)
		d.set(true)
		assert.True(t, <-drained)
	})
}
