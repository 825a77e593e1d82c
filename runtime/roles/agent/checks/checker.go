package checks

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
)

const (
	// startDelay leaves the processors to the node's own start.
	startDelay     = time.Second
	attemptTimeout = time.Minute
	// recheckInterval bounds the attempts that failures of real work cause. Most of those are a tenant's mistakes.
	recheckInterval = 30 * time.Second
	// stopTimeout is how long a stopping agent waits for an attempt to clean up.
	stopTimeout = 5 * time.Second
)

// Options configure a Checker. All are required.
type Options struct {
	// Dir gets a directory for each running attempt.
	Dir string
	// Exhausted reports whether the host is out of memory or disk space, so that a failure proves nothing.
	Exhausted func() bool
	// Changed is called when Results has changed. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Checker runs probes and keeps their results. It is safe for concurrent use once all probes are added.
type Checker struct {
	opts    Options
	entries []*entry
	// turn is full during an attempt, so that probes do not compete for the processors.
	turn chan struct{}

	mu sync.Mutex
}

// entry is a Probe with its state.
type entry struct {
	Probe
	workFailed, programChanged func()
	failures, changes          <-chan struct{}
	// history is protected by Checker.mu.
	history history
}

// New creates a Checker without probes. It does no I/O.
func New(opts Options) *Checker { return &Checker{opts: opts, turn: make(chan struct{}, 1)} }

// Add must come before Run.
func (c *Checker) Add(probes ...Probe) {
	for _, p := range probes {
		e := &entry{Probe: p, history: history{state: machinesapi.CheckUnknown}}
		if p.NotSetUp != "" {
			e.history = history{state: machinesapi.CheckNotSetUp, cause: p.NotSetUp}
		}
		e.workFailed, e.failures = reconciler.NewWake()
		e.programChanged, e.changes = reconciler.NewWake()
		c.entries = append(c.entries, e)
	}
}

// Results returns what is known of each kind of work.
func (c *Checker) Results() []machinesapi.Check {
	c.mu.Lock()
	defer c.mu.Unlock()
	var results []machinesapi.Check
	for _, e := range c.entries {
		check := machinesapi.Check{Work: e.Work, State: e.history.state, Cause: e.history.cause}
		if check.State == machinesapi.CheckBroken || check.State == machinesapi.CheckSuspect {
			check.Remedy = e.Remedy
		}
		results = append(results, check)
	}
	return results
}

// Result returns what is known of one kind of work.
func (c *Checker) Result(work machinesapi.Work) machinesapi.Check {
	return machinesapi.Offer{Checks: c.Results()}.Check(work)
}

// Recheck reports that real work has failed, which may be the host's fault. It does not block.
func (c *Checker) Recheck(works ...machinesapi.Work) {
	for _, e := range c.entries {
		if slices.Contains(works, e.Work) {
			e.workFailed()
		}
	}
}

// Run runs the probes until ctx ends.
func (c *Checker) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	for _, e := range c.entries {
		if e.NotSetUp == "" {
			loops.Go(func() { c.follow(ctx, e) })
			loops.Go(func() { watchPrograms(ctx, e.Programs, e.programChanged) })
		}
	}
	<-ctx.Done()
	loops.Wait()
	return context.Cause(ctx)
}

// follow repeats a probe whenever its result may be out of date.
func (c *Checker) follow(ctx context.Context, e *entry) {
	due := time.After(startDelay)
	failures := e.failures
	var rested <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-rested:
			failures = e.failures
			continue
		case <-failures:
			failures = nil
			rested = time.After(recheckInterval)
			if due != nil { // the failures that break a node must be apart in time
				continue
			}
		case <-e.changes:
		case <-due:
		}
		due = nil
		if pause := c.attempt(ctx, e); pause > 0 {
			due = time.After(pause)
		}
	}
}

// attempt runs a probe and records the result. It returns the pause before the next attempt, or 0 if none is needed.
func (c *Checker) attempt(ctx context.Context, e *entry) time.Duration {
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		return 0
	}
	endTurn := sync.OnceFunc(func() { <-c.turn })
	defer endTurn()
	late := fmt.Errorf("no result within %v", attemptTimeout)
	limited, cancel := context.WithTimeoutCause(ctx, attemptTimeout, late)
	defer cancel()
	// Not every step can be interrupted, so a late attempt is reported while it still runs.
	done := make(chan error, 1)
	go func() { done <- e.attempt(limited, c.opts.Dir) }()
	for expired := limited.Done(); ; expired = nil {
		select {
		case err := <-done:
			if ctx.Err() != nil {
				return 0
			}
			return c.record(e, err)
		case <-expired:
			if ctx.Err() == nil {
				c.record(e, Suspect(late))
				endTurn()
			}
		case <-ctx.Done():
			select {
			case <-done:
			case <-time.After(stopTimeout): // the next start cleans up
			}
			return 0
		}
	}
}

func (c *Checker) record(e *entry, err error) (pause time.Duration) {
	if err != nil && c.opts.Exhausted() {
		err = Inconclusive(err)
	}
	c.mu.Lock()
	before := e.history
	now := before.after(err)
	now.cause = strings.ReplaceAll(now.cause, c.opts.Dir+"/", "") // tenants see it
	e.history = now
	c.mu.Unlock()
	if now.state == before.state {
		return now.pause
	}
	switch {
	case now.state == machinesapi.CheckBroken:
		c.opts.Log.Error("this node cannot do a kind of work", "work", e.Work, "remedy", e.Remedy, "error", err)
	case now.state == machinesapi.CheckSuspect:
		c.opts.Log.Warn("host check failed; will retry", "work", e.Work, "error", err)
	case now.state == machinesapi.CheckOK && before.state != machinesapi.CheckUnknown:
		c.opts.Log.Info("host check passes again", "work", e.Work)
	}
	c.opts.Changed()
	return now.pause
}
