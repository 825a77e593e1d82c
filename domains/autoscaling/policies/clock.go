package policies

import (
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/schedule"
)

// clockTolerance is more than the clocks of working nodes differ.
const clockTolerance = time.Minute

func inFuture(t, now time.Time) bool { return t.Sub(now) > clockTolerance }

// isAhead reports whether a plan was changed while the clock was ahead, so that it would not scale until that time.
func (p *plan) isAhead(now time.Time) bool {
	return inFuture(p.Resized, now) || inFuture(p.CooldownFrom, now) ||
		slices.ContainsFunc(p.Actions, func(a action) bool { return inFuture(a.Planned, now) })
}

// rewind makes such a plan continue from now. Its actions run again at the right times, which only sets sizes again.
func (p *plan) rewind(now time.Time) {
	for _, at := range []*time.Time{&p.Resized, &p.CooldownFrom} {
		if inFuture(*at, now) {
			*at = now
		}
	}
	for i, a := range p.Actions {
		if !inFuture(a.Planned, now) {
			continue
		}
		p.Actions[i].Planned = now
		if expression, err := schedule.ParseUnix(a.Recurrence, a.TimeZone); err == nil {
			if next, ok := expression.Next(now, now); ok {
				p.Actions[i].Next = next
			}
		}
	}
}
