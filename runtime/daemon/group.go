package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/foundation/lifecycle/supervise"
)

// errStopping is the cause with which loops are cancelled at shutdown.
var errStopping = errors.New("the process is stopping")

// group is a set of supervised loops that stop together.
type group struct {
	run    func(name string, loop func(context.Context) error) // starts a loop in the background
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	running []string // protected by mu
}

// newGroup creates an empty group. Its loops inherit the values of ctx but not its cancellation: only stop ends them.
func newGroup(ctx context.Context, log *slog.Logger, onRestart func(loop string, err error)) *group {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	g := &group{cancel: cancel}
	g.run = func(name string, loop func(context.Context) error) {
		g.setRunning(name, true)
		g.wg.Go(func() {
			defer g.setRunning(name, false)
			opts := supervise.Options{Name: name, Log: log, OnRestart: onRestart}
			if err := supervise.Run(ctx, opts, loop); !errors.Is(err, errStopping) {
				log.Error("loop ended", "loop", name, "error", err) // happens only for invalid options
			}
		})
	}
	return g
}

func (g *group) setRunning(name string, running bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if running {
		g.running = append(g.running, name)
		return
	}
	if i := slices.Index(g.running, name); i >= 0 {
		g.running = slices.Delete(g.running, i, i+1)
	}
}

// start runs a loop and returns once ready is closed. If the loop fails before that, start returns the error and the
// loop is not restarted, because a restart does not fix errors such as an address in use. ctx limits only the wait.
func (g *group) start(ctx context.Context, name string, ready <-chan struct{}, loop func(context.Context) error) error {
	failed := make(chan error, 1)
	g.run(name, func(ctx context.Context) error {
		err := loop(ctx)
		select {
		case <-ready:
			return err
		default:
		}
		if err == nil {
			err = supervise.ErrEnded
		}
		select {
		case failed <- err:
		default:
		}
		<-ctx.Done()
		return context.Cause(ctx)
	})
	select {
	case <-ready:
		return nil
	case err := <-failed:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%s: not ready: %w", name, context.Cause(ctx))
	}
}

// stop cancels the loops and waits for them. If ctx is done first, the error names the loops that are still running.
func (g *group) stop(ctx context.Context) error {
	g.cancel(errStopping)
	done := make(chan struct{})
	go func() {
		g.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		g.mu.Lock()
		defer g.mu.Unlock()
		return fmt.Errorf("still running: %s: %w", strings.Join(g.running, ", "), context.Cause(ctx))
	}
}
