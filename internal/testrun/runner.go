package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

type runner struct {
	options
	repo      *repository
	record    *record
	out       *printer
	installed map[string]error

	mu       sync.Mutex
	passed   int
	failures []failure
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

// plan drops the units that need not run again, and orders the others.
func (r *runner) plan(ctx context.Context, units []*unit) ([]*unit, error) {
	cleared, err := r.cacheCleared(ctx)
	if err != nil {
		return nil, err
	}
	var planned []*unit
	for _, u := range units {
		if u.inputs, err = r.repo.inputsOf(u); err != nil {
			return nil, fmt.Errorf("%s: %w", u.name, err)
		}
		last := r.record.latestOf(u.name)
		// Go caches the results of groups, package by package. Those of other short units expire with Go's.
		current := last.Inputs == u.inputs && (u.Tier == suite.TierE2E || (!u.isGroup() && last.Ended.After(cleared)))
		if last.Outcome != outcomePass || !(r.missing || (r.resume && current)) {
			planned = append(planned, u)
		} else if !r.list {
			r.out.printf("cached %s passed on %s\n", u.name, last.Commit)
		}
	}
	if r.budget > 0 {
		slices.SortStableFunc(planned, func(a, b *unit) int { return r.lastPass(a).Compare(r.lastPass(b)) })
	} else {
		slices.SortStableFunc(planned, compareUnits)
	}
	return planned, nil
}

// compareUnits puts the groups first, and last the units that run alone. The others start longest first, so that no
// long unit runs by itself at the end.
func compareUnits(a, b *unit) int {
	rank := func(u *unit) (int, time.Duration) {
		switch {
		case u.isGroup():
			return 0, 0
		case u.Alone:
			return 2, 0
		}
		return 1, u.Timeout.Duration
	}
	rankA, timeoutA := rank(a)
	rankB, timeoutB := rank(b)
	return cmp.Or(rankA-rankB, cmp.Compare(timeoutB, timeoutA))
}

// lastPass returns when a unit passed, or the zero time if its latest result is not a pass.
func (r *runner) lastPass(u *unit) time.Time {
	if last := r.record.latestOf(u.name); last.Outcome == outcomePass {
		return last.Ended
	}
	return time.Time{}
}

// cacheCleared returns the time before which Go reuses no test result: that of "go clean -testcache", or the future
// with -count in GOFLAGS.
func (r *runner) cacheCleared(ctx context.Context) (time.Time, error) {
	if strings.Contains(os.Getenv("GOFLAGS"), "-count=") {
		return time.Now().Add(time.Hour), nil
	}
	dir, err := r.repo.output(ctx, "go", "env", "GOCACHE")
	if err != nil {
		return time.Time{}, err
	}
	var cleared time.Time
	if info, err := os.Stat(filepath.Join(dir, "README")); err == nil { // Go writes it into a new cache
		cleared = info.ModTime()
	}
	text, _ := os.ReadFile(filepath.Join(dir, "testexpire.txt"))
	if nanoseconds, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
		cleared = slices.MaxFunc([]time.Time{cleared, time.Unix(0, nanoseconds)}, time.Time.Compare)
	}
	return cleared, nil
}

func (r *runner) printList(units []*unit) {
	for _, u := range units {
		last := r.record.latestOf(u.name)
		r.out.printf("%-48s %-12s %s\n", u.name, u.Tier, strings.TrimSpace(last.Outcome+" "+last.Commit))
	}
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
	if ctx.Err() != nil && outcome != outcomePass {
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
		r.out.printf("ok     %s  %v, %d tests, %d skipped\n", u.name, took, a.passed, a.skipped)
		return
	}
	cause, _, _ := strings.Cut(cmp.Or(strings.Join(a.failedTests(), ", "), a.err.Error()), "\n")
	line := fmt.Sprintf("%-6s %s  %v: %s\n", strings.ToUpper(outcome), u.name, took, cause)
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
	if err := r.repo.checkInputs(ctx, u); err != nil {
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
	if len(left) > 0 {
		r.out.printf("not started: %s\n", strings.Join(left, " "))
	}
	r.out.printf("%d units passed, %d failed and %d were not started, in %v\n",
		r.passed, len(r.failures), len(left), took.Round(time.Second))
}
