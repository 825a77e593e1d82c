package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

// plan drops the units that need not run again, and orders the others.
func (r *runner) plan(ctx context.Context, units []*unit) ([]*unit, error) {
	cleared, err := r.cacheCleared(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkEnvironment(); err != nil && (r.resume || r.missing) {
		r.out.printf("note   earlier results do not count: %v\n", err)
		r.resume, r.missing = false, false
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
			r.cached++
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
		text := last.Outcome
		if last.Outcome != outcomeNone {
			text += fmt.Sprintf(" on %s in %v", last.Commit, last.duration())
		}
		if last.Outcome != outcomeNone && last.Inputs != u.inputs {
			text += ", with other inputs"
		}
		r.out.printf("%-48s %-12s %s\n", u.name, u.Tier, text)
	}
}
