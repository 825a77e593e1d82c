package policies

import (
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/appscaling/scalingapi"
	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/schedule"
)

// around returns the latest occurrence of a due action up to now, and the one after that, or zero if there is none.
func (a action) around(now time.Time) (latest, next time.Time) {
	latest = a.Next
	expression, err := schedule.ParseUnix(a.Recurrence, a.TimeZone)
	if err != nil { // an action without a recurrence
		return latest, time.Time{}
	}
	for {
		next, ok := expression.Next(latest, latest)
		if !ok || !a.End.IsZero() && next.After(a.End) {
			return latest, time.Time{}
		}
		if next.After(now) {
			return latest, next
		}
		latest = next
	}
}

// runDueAction consumes one due action and leaves its resize pending. After an outage each action runs once, in the
// order of their latest occurrences, so the group ends up with the sizes that it would have had.
func (p *plan) runDueAction(group autoscalingapi.Group, now time.Time) {
	first := -1
	var firstDue, firstNext time.Time
	for i, a := range p.Actions {
		if a.Next.After(now) {
			continue
		}
		due, next := a.around(now)
		if first < 0 || due.Before(firstDue) {
			first = i
			firstDue, firstNext = due, next
		}
	}
	if first < 0 {
		return
	}
	a := p.Actions[first]
	p.Actions[first].Next = firstNext
	p.Actions[first].Planned = now
	if firstNext.IsZero() {
		p.Actions = slices.Delete(p.Actions, first, first+1)
	}
	if !slices.Contains(group.Suspended, scheduledActions) {
		cause := "the scheduled action " + a.Name + " was executed"
		p.Pending = &resize{ID: resource.NewUUID(), sizes: a.sizes, Cause: cause, Decided: now}
	}
}

func (p *plan) hasDueAction(now time.Time) bool {
	return slices.ContainsFunc(p.Actions, func(a action) bool { return !a.Next.After(now) })
}

// skipsTimes reports whether an action was planned while a clock was ahead. It is not planned again automatically: if
// it is the present clock that is wrong, its correction would then run actions that were never due.
func (p *plan) skipsTimes(now time.Time) bool {
	return slices.ContainsFunc(p.Actions, func(a action) bool { return scalingapi.InFuture(a.Planned, now) })
}
