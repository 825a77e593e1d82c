package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

type runner struct {
	options
	repo      *repository
	record    *record
	out       *printer
	installed map[string]error

	cached int

	mu          sync.Mutex
	passed      int
	failures    []failure
	interrupted []string
}

type failure struct{ line, details string }

// printer keeps the lines of concurrent units apart.
type printer struct {
	mu sync.Mutex
	w  io.Writer
}

func (p *printer) printf(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.w, format, args...)
}

// runAll starts the units in order, and reports whether all that ran have passed.
func (r *runner) runAll(ctx context.Context, units []*unit) (passed bool, err error) {
	if err := setEnvironment(r.repo.root); err != nil {
		return false, err
	}
	start := time.Now()
	commit := r.repo.commit(ctx)
	if r.tier == suite.TierIntegration && r.budget == 0 {
		// Builds would starve the clouds that run beside them. The other tiers put early results first.
		for _, u := range units {
			_ = r.prepare(ctx, u) // it returns the same error when the unit's turn comes
		}
	}
	slots := make(chan struct{}, r.jobs)
	var running sync.WaitGroup
	var left []string
	for _, u := range units {
		fits := func() bool {
			expected := time.Since(start) + r.record.latestOf(u.name).duration()
			return ctx.Err() == nil && (r.budget == 0 || expected < r.budget)
		}
		if !fits() {
			left = append(left, u.name)
			continue
		}
		if err := r.prepare(ctx, u); err != nil {
			r.finish(ctx, u, commit, attempt{tally: &tally{}, err: err}, outcomeFail)
			continue
		}
		release := acquire(slots, u.Alone)
		if !fits() {
			release()
			left = append(left, u.name)
			continue
		}
		r.out.printf("run    %s\n", u.name)
		// Two go commands would each compile what both need, so the next one waits until this one has built all.
		compiled := make(chan struct{})
		built := sync.OnceFunc(func() { close(compiled) })
		running.Go(func() {
			defer release()
			defer built()
			first, outcome := r.execute(ctx, u, built)
			r.finish(ctx, u, commit, first, outcome)
		})
		<-compiled
		if u.Alone { // nor may the next unit's downloads and builds run beside it
			running.Wait()
		}
	}
	running.Wait()
	if killed := killLeftovers(ctx, process.RunID(), exitDelay); len(killed) > 0 {
		r.out.printf("note   killed processes that tests left behind: %s\n", strings.Join(killed, ", "))
	}
	r.printSummary(left, time.Since(start))
	if ctx.Err() != nil {
		return false, errors.New("interrupted; -resume continues")
	}
	return len(r.failures) == 0, nil
}

// acquire takes one slot, or all of them.
func acquire(slots chan struct{}, all bool) (release func()) {
	count := 1
	if all {
		count = cap(slots)
	}
	for range count {
		slots <- struct{}{}
	}
	return func() {
		for range count {
			<-slots
		}
	}
}

func (r *runner) finish(ctx context.Context, u *unit, commit string, a attempt, outcome string) {
	if outcome != outcomePass && pause(ctx, signalDelay) != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.interrupted = append(r.interrupted, u.name)
		return // an interruption says nothing about the unit
	}
	if err := r.save(context.WithoutCancel(ctx), u, commit, a, outcome); err != nil {
		outcome = outcomeFail
		a.err = errors.Join(a.err, fmt.Errorf("record the result: %w", err))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	took := a.took.Round(time.Second)
	if outcome == outcomePass {
		r.passed++
		counts := ""
		if len(u.Command) == 0 {
			counts = fmt.Sprintf(", %d tests, %d skipped", a.passed, a.skipped)
		}
		r.out.printf("ok     %s  %v%s\n", u.name, took, counts)
		return
	}
	line := fmt.Sprintf("%-6s %s  %v: %s\n", strings.ToUpper(outcome), u.name, took, a.cause())
	details := fmt.Sprintf("%s%s: %v\n", a.details(), u.name, a.err)
	if a.took > 0 {
		details += fmt.Sprintf("Its whole output and its nodes' logs are in %s\n", u.artifactDir(r.repo.root))
	}
	r.failures = append(r.failures, failure{line, details})
	r.out.printf("%s", line)
}

func (r *runner) save(ctx context.Context, u *unit, commit string, a attempt, outcome string) error {
	// A unit that could not start, or ran only some of its packages, has no result of its own.
	if a.took == 0 || (u.isGroup() && r.changed != "") {
		return nil
	}
	if err := cmp.Or(u.unrecorded, r.repo.checkInputs(ctx, u)); err != nil {
		r.out.printf("note   %s is not recorded: %v\n", u.name, err)
		return nil
	}
	return r.record.add(u, result{
		Unit: u.name, Outcome: outcome, Commit: commit, Inputs: u.inputs, Ended: time.Now().UTC(),
		Seconds: int(a.took.Seconds()), CPUSeconds: int(a.cpu.Seconds()), Load: loadAverage(),
	})
}

func (r *runner) printSummary(left []string, took time.Duration) {
	for _, f := range r.failures {
		r.out.printf("\n%s", f.details)
	}
	r.out.printf("\n")
	for _, f := range r.failures {
		r.out.printf("%s", f.line)
	}
	if len(r.interrupted) > 0 {
		r.out.printf("interrupted: %s\n", strings.Join(r.interrupted, " "))
	}
	if len(left) > 0 {
		reason := ""
		if r.budget > 0 {
			reason = fmt.Sprint(" within the budget of ", r.budget)
		}
		r.out.printf("not started%s: %s\n", reason, strings.Join(left, " "))
	}
	r.out.printf("units: %d passed, %d failed, %d cached, %d not started, in %v\n",
		r.passed, len(r.failures), r.cached, len(left), took.Round(time.Second))
}
