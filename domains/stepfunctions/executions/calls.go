package executions

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

const (
	// claimTime is how long an owner waits for a sign of life from a calling daemon.
	claimTime     = 20 * time.Second
	renewInterval = 5 * time.Second
	// startWindow is how soon after its claim a call must start, so that it cannot follow the claim's expiry.
	startWindow = claimTime / 2
	// redeliveryTime is how soon a daemon repeats a report that could not be stored, with a margin.
	redeliveryTime = 3 * renewInterval
	// maxRefusedReports is enough for all calls of 16 daemons.
	maxRefusedReports = 16 << 10
	// stopGrace is how long running calls may delay the end of the process. reportGrace is for their last reports.
	stopGrace   = 10 * time.Second
	reportGrace = 3 * time.Second
)

// calls are the tasks that this process is calling. They do not depend on the ownership of a log.
type calls struct {
	starts    chan func(context.Context)
	cancels   sync.Map // of context.CancelFunc, by claim
	running   atomic.Int64
	stopping  atomic.Bool
	interrupt chan none // closed when stopGrace is over
}

func (c *calls) run(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	for {
		select {
		case start := <-c.starts:
			workers.Go(func() { start(ctx) })
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (c *calls) cancel(claimID string) {
	if cancel, ok := c.cancels.Load(claimID); ok {
		cancel.(context.CancelFunc)()
	}
}

func (c *calls) awaitIdle(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for c.running.Load() > 0 && ctx.Err() == nil {
		_ = retry.Sleep(ctx, 10*time.Millisecond)
	}
}

// Quiesce stops starting tasks, and waits up to 13 seconds for the running calls. A process calls it before it stops
// the services that tasks use.
func (s *Service) Quiesce(ctx context.Context) error {
	if !s.calls.stopping.Swap(true) {
		s.calls.awaitIdle(ctx, stopGrace)
		close(s.calls.interrupt)
		s.calls.awaitIdle(ctx, reportGrace)
	}
	return context.Cause(ctx)
}

// runCall claims a queued attempt, calls it, and reports to whichever daemon owns the log by then.
func (t *term) runCall(ctx context.Context, i item) error {
	s := t.s
	s.calls.running.Add(1)
	defer s.calls.running.Add(-1)
	if s.calls.stopping.Load() {
		return nil
	}
	held := claim{ID: rand.Text(), Task: taskID{Ref: i.ref}}
	calling, cancel := context.WithCancel(ctx)
	defer cancel()
	s.calls.cancels.Store(held.ID, cancel)
	defer s.calls.cancels.Delete(held.ID)

	var call *tasks.Call
	var claimed time.Time
	err := t.consume(ctx, i, func(c *change, w work) {
		held.Task.Attempt = w.ID
		claimed = time.Now()
		call = c.claim(ctx, held)
	})
	if call == nil || err != nil && !errors.Is(err, tablestore.ErrUnknownOutcome) {
		return err
	}
	renewing, stopRenewing := context.WithCancel(ctx)
	var renewer sync.WaitGroup
	defer renewer.Wait()
	defer stopRenewing()
	renewer.Go(func() { s.keepClaim(renewing, held, cancel) })

	report := callReport{Claim: held}
	// The monotonic clock stands still while the host is suspended, so the wall clock counts too.
	age := max(time.Since(claimed), time.Since(claimed.Round(0)))
	if err == nil && age < startWindow && !t.hasEnded() && calling.Err() == nil {
		report.Called = true
		result := s.deps.Tasks.Run(calling, *call)
		if calling.Err() == nil || result.Failure == nil || result.NotStarted {
			report.Result = &result
		}
	}
	s.deliver(ctx, report)
	return nil
}

// keepClaim renews a claim until ctx ends, and cancels a call that is no longer wanted.
func (s *Service) keepClaim(ctx context.Context, held claim, cancelCall func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.calls.interrupt:
			cancelCall()
			return
		case <-time.After(renewInterval):
		}
		renewing, cancel := context.WithTimeout(ctx, claimTime)
		aborted, err := s.owner.renew(renewing, held.Task.Ref.account(), nil, held)
		cancel()
		if err == nil && aborted { // after an error the call continues: the whole store may be unavailable
			cancelCall()
			return
		}
	}
}

// deliver repeats a report until an owner has stored it, or the process stops.
func (s *Service) deliver(ctx context.Context, report callReport) {
	const warnAfter = 10
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: renewInterval}
	id := report.Claim.Task.Ref
	for failures := 0; ; failures++ {
		_, err := s.owner.finish(ctx, id.account(), nil, report)
		if err == nil || retry.Sleep(ctx, retry.Jitter(backoff.Delay(failures))) != nil {
			return
		}
		if failures == warnAfter {
			s.host.Log.Warn("cannot store the result of a task; retrying", "execution", id, "error", err)
		}
	}
}
