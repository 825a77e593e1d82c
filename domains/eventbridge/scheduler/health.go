package scheduler

import (
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// tolerance is how far a schedule may be behind or ahead of the clock.
const tolerance = 2 * time.Minute

func findProblems(snap *records.Snapshot) []domainapi.Problem {
	return append(findOverdue(snap), findAhead(snap, time.Now())...)
}

// findOverdue reports an account's schedules that should have fired.
func findOverdue(snap *records.Snapshot) []domainapi.Problem {
	now := time.Now()
	overdue := 0
	for c := range records.Each[cursor](snap) {
		sc := records.Find[schedule](snap, c.ID)
		// A schedule can be created with a time in the past.
		if sc != nil && now.Sub(c.Due) > tolerance && now.Sub(sc.Modified) > tolerance {
			overdue++
		}
	}
	if overdue == 0 {
		return nil
	}
	return []domainapi.Problem{{
		Resource: "EventBridge Scheduler",
		Severity: domainapi.Critical,
		Detail:   fmt.Sprintf("is more than 2 minutes late with %d of the account's schedules", overdue),
		Remedy:   "spinifex locks ls, and read the log of the node that holds " + LeaseKey,
		Grace:    time.Minute,
	}}
}

// findAhead reports the schedules that will skip times, because they ran while a clock was ahead. They are not reset
// automatically: that would repeat firings, also when it is this node's clock that is wrong.
func findAhead(snap *records.Snapshot, now time.Time) []domainapi.Problem {
	horizon := now.Add(tolerance)
	ahead, example := 0, ""
	for c := range records.Each[cursor](snap) {
		sc := records.Find[schedule](snap, c.ID)
		if sc == nil || !c.Next.After(horizon) {
			continue
		}
		e, err := sc.Timing.parse()
		if err != nil || e.OneTime() {
			continue
		}
		next := sc.nextAfter(e, horizon)
		if sc.Modified.After(horizon) || !next.IsZero() && next.Before(c.Next) {
			ahead++
			example = max(example, sc.path())
		}
	}
	if ahead == 0 {
		return nil
	}
	return []domainapi.Problem{{
		Resource: "EventBridge Scheduler",
		Severity: domainapi.Critical,
		Detail: fmt.Sprintf("skips times of %d of the account's schedules, such as %s, because a clock was ahead",
			ahead, example),
		Remedy: "correct the nodes' clocks, then disable and enable these schedules with aws scheduler update-schedule",
		Grace:  time.Minute,
	}}
}
