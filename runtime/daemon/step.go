package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"
)

const (
	noTimeout = 0
	// shortStopTimeout limits each stop step while the store is unavailable, when waiting for it is pointless.
	shortStopTimeout = 2 * time.Second
)

var errStepTimeout = errors.New("timed out")

// step is a named part of the start or the shutdown.
type step struct {
	name    string
	timeout time.Duration
	run     func(context.Context) error
}

// execute runs the step within its timeout and logs doneMessage if it succeeds.
func (s step) execute(ctx context.Context, log *slog.Logger, doneMessage string) error {
	if s.timeout != noTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, s.timeout, fmt.Errorf("%w after %v", errStepTimeout, s.timeout))
		defer cancel()
	}
	start := time.Now()
	if err := s.run(ctx); err != nil {
		return err
	}
	log.Info(doneMessage, "step", s.name, "duration_ms", time.Since(start).Milliseconds())
	return nil
}

// runStartStep runs a step and reports it to the service manager. A step without a timeout may be waiting for other
// nodes, so after peerGrace the service manager is told that the process is ready and they can be started.
func (p *process) runStartStep(ctx context.Context, s step) error {
	p.readiness.SetStep(s.name)
	p.notifier.Send("STATUS=starting: " + s.name)
	if s.timeout == noTimeout {
		timer := time.AfterFunc(peerGrace, func() {
			p.notifier.Send("READY=1\nSTATUS=waiting for other nodes: " + s.name)
		})
		defer timer.Stop()
	}
	return s.execute(ctx, p.log, "start step done")
}

// onStop registers a shutdown step. The steps run in reverse order of registration.
func (p *process) onStop(name string, timeout time.Duration, run func(context.Context) error) {
	p.stopSteps = append(p.stopSteps, step{name, timeout, run})
}

// newGroup creates a group of loops and registers the shutdown step that stops it.
func (p *process) newGroup(ctx context.Context, stopStep string, timeout time.Duration) *group {
	g := newGroup(ctx, p.log, p.loopRec.Restarted)
	p.onStop(stopStep, timeout, g.stop)
	return g
}

func (p *process) stop(ctx context.Context) error {
	p.announceHostShutdown(ctx)
	storeResponds := func() bool { return p.conn == nil || p.conn.Answered(ctx, jetStreamTimeout) }
	return runStopSteps(ctx, p.stopSteps, p.log, storeResponds)
}

// runStopSteps runs all steps in reverse order, even if some fail. While the store is unavailable, a timeout is not an
// error: the step was waiting for a final write that nothing depends on.
func runStopSteps(ctx context.Context, steps []step, log *slog.Logger, storeResponds func() bool) error {
	checkStoreDown := func() bool {
		if storeResponds() {
			return false
		}
		log.Warn("JetStream is not responding, probably for lack of a quorum; "+
			"this node's leases cannot be handed over and will expire", "step_timeout", shortStopTimeout)
		return true
	}
	var errs []error
	storeDown := checkStoreDown()
	for _, s := range slices.Backward(steps) {
		if storeDown || len(errs) > 0 { // the next step would probably wait for the store too
			s.timeout = min(s.timeout, shortStopTimeout)
		}
		err := s.execute(ctx, log, "stop step done")
		if errors.Is(err, errStepTimeout) {
			// The quorum can be lost during the shutdown, as when all nodes are stopped together.
			storeDown = storeDown || checkStoreDown()
			if storeDown {
				log.Info("stop step cut short", "step", s.name, "reason", err)
				continue
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("stop: %s: %w", s.name, err))
		}
	}
	return errors.Join(errs...)
}
