package appscaling

import (
	"cmp"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/appscaling/scalingapi"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const defaultCooldown int32 = 300 // seconds

// size is a service's number of running tasks, with the latest change of it that this leader has seen.
type size struct {
	known           bool
	running, before int
	changed         time.Time
}

func (s size) observe(running int, now time.Time) size {
	switch {
	case !s.known:
		return size{known: true, running: running, before: running}
	case s.running != running:
		return size{known: true, running: running, before: s.running, changed: now}
	}
	return s
}

// latest returns the latest activity, or the zero value.
func (t *target) latest() activity {
	if len(t.Activities) == 0 {
		return activity{}
	}
	return t.Activities[0]
}

// cooling reports whether a policy caused the activity less than a cooldown ago.
func (a activity) cooling(seconds *int32, now time.Time) bool {
	cooldown := time.Duration(*cmp.Or(seconds, new(defaultCooldown))) * time.Second
	return a.Policy != "" && a.Failure == "" && scalingapi.Elapsed(a.Started, now) < cooldown
}

// scaledInRecently reports whether the latest activity is a scale-in whose cooldown lasts.
func (t *target) scaledInRecently(cooldown *int32, now time.Time) bool {
	last := t.latest()
	return last.To < last.From && last.cooling(cooldown, now)
}

// withoutRecent returns a count without what policies have added during the cooldown, which counts towards the next
// scale-out.
func (t *target) withoutRecent(count int, cooldown *int32, now time.Time) int {
	for _, a := range t.Activities {
		if a.To < a.From || !a.cooling(cooldown, now) {
			break
		}
		count = min(count, int(a.From))
	}
	return count
}

func (t *target) bound(capacity int) int32 {
	return int32(min(max(capacity, int(t.Min)), int(t.Max), maxCapacity))
}

// decide returns the change that a service needs, if any. histories are those of the tracking policies, by name.
func (t *target) decide(service ecsapi.Service, tasks size, histories map[string]scalingapi.History,
	now time.Time) (activity, bool) {
	switch {
	case t.NewBounds && service.Desired < t.Min:
		return activity{To: t.Min, Cause: fmt.Sprintf("minimum capacity was set to %d", t.Min)}, true
	case t.NewBounds && service.Desired > t.Max:
		return activity{To: t.Max, Cause: fmt.Sprintf("maximum capacity was set to %d", t.Max)}, true
	}
	var policies []scalingapi.Tracking
	for _, p := range t.Policies {
		if p.Steps == nil {
			policies = append(policies, t.tracking(p, histories[p.Name], tasks, now))
		}
	}
	desired := int(service.Desired)
	if proposal, high := scalingapi.ScaleOut(policies, desired); high {
		a := activity{To: t.bound(proposal.Capacity), Policy: proposal.Policy, Cause: proposal.Cause}
		return a, a.To > service.Desired && !t.OutSuspended
	}
	proposal, low := scalingapi.ScaleIn(policies, tasks.running)
	a := activity{To: t.bound(proposal.Capacity), Policy: proposal.Policy, Cause: proposal.Cause}
	steady := tasks.running == desired && !service.Deploying
	return a, low && steady && a.To < service.Desired && !t.InSuspended
}

// tracking relates a policy's data to the tasks that ran when it was measured.
func (t *target) tracking(p policy, history scalingapi.History, tasks size, now time.Time) scalingapi.Tracking {
	tracking := scalingapi.Tracking{
		Policy:         p.Name,
		Target:         *p.Config.TargetValue,
		DisableScaleIn: resource.Value(p.Config.DisableScaleIn),
		History:        history,
		Ready:          t.withoutRecent(tasks.running, p.Config.ScaleOutCooldown, now),
		HoldScaleIn:    t.scaledInRecently(p.Config.ScaleInCooldown, now),
	}
	if history.Latest().Before(tasks.changed) && !scalingapi.InFuture(tasks.changed, now) {
		tracking.Ready = min(tracking.Ready, tasks.before)
		tracking.HoldScaleIn = true
	}
	if last := t.latest(); history.Latest().Before(last.Ended) && !scalingapi.InFuture(last.Ended, now) {
		tracking.Ready = min(tracking.Ready, int(last.From))
		tracking.HoldScaleIn = true
	}
	return tracking
}

// step returns the count that a step policy's adjustment leads to, and whether the service may change to it.
func (t *target) step(p policy, adjustment int32, service ecsapi.Service, now time.Time) (int32, bool) {
	ready := t.withoutRecent(int(service.Desired), p.Steps.Cooldown, now)
	count := t.bound(p.steps().Apply(adjustment, int(service.Desired), ready))
	// A count that a user has set outside the bounds never moves against the adjustment's direction.
	exact := *p.Steps.AdjustmentType == scalingapi.ExactCapacity
	if count > service.Desired {
		return count, (exact || adjustment > 0) && !t.OutSuspended
	}
	held := t.scaledInRecently(p.Steps.Cooldown, now) || t.InSuspended || service.Deploying
	return count, count < service.Desired && (exact || adjustment < 0) && !held
}
