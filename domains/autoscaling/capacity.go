package autoscaling

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	// maxOpenLaunches bounds the launches that are recorded but not yet answered.
	maxOpenLaunches = 10
	// failedLocationPause is how long a group avoids a location, and rebalancing, after a launch has failed.
	failedLocationPause = 10 * time.Minute

	defaultMinHealthy = 90
	defaultMaxHealthy = 100
)

// replacement describes healthy members that are being exchanged for new ones.
type replacement struct {
	// due are the members to replace. Only quota of them may be replaced now.
	due   []*member
	quota int
	// minHealthy and maxHealthy are percentages of the desired capacity.
	minHealthy, maxHealthy int32
	// warmup is how long a new member must have been in service to count as healthy.
	warmup time.Duration
	// reason completes "in response to".
	reason string
}

// bounds returns how many members must stay ready, and how many the group may have, during a replacement.
func (r replacement) bounds(desired int) (floor, ceiling int) {
	floor = percentOf(desired, r.minHealthy)
	ceiling = percentOf(desired, r.maxHealthy)
	switch {
	case floor < ceiling || desired == 0:
		return floor, ceiling
	case r.minHealthy < 100:
		return desired - 1, ceiling
	}
	return floor, desired + 1
}

// percentOf rounds up.
func percentOf(n int, percent int32) int { return (n*int(percent) + 99) / 100 }

// healthyPercentages returns those of the maintenance policy, or the defaults.
func (g *group) healthyPercentages() (minimum, maximum int32) {
	if p := g.Maintenance; p != nil {
		return *p.MinHealthyPercentage, *p.MaxHealthyPercentage
	}
	return defaultMinHealthy, defaultMaxHealthy
}

func (g *group) defaultWarmup() int32 { return *cmp.Or(g.Warmup, &g.GracePeriod) }

// resize starts the launches and terminations that the desired capacity and the current replacement call for.
func (d decision) resize() {
	g := d.group
	if g.capacity() == g.Desired {
		g.Cause = ""
	}
	r := d.currentReplacement()
	if g.suspended(processLaunch) || g.suspended(processTerminate) {
		r.quota = 0
	}
	r.quota = max(0, min(r.quota, len(r.due)))
	floor, ceiling := r.bounds(g.Desired)

	spare := d.countReady(r) - floor
	for r.quota > 0 && spare > 0 && !d.full() {
		m := d.chooseVictim(r.due)
		d.terminate(m, d.at("an instance was taken out of service in response to %s.", r.reason))
		r.due = filter(r.due, (*member).inService)
		r.quota--
		spare--
	}

	wanted := g.Desired + min(r.quota, max(0, ceiling-g.Desired))
	if g.capacity() >= wanted && g.Backoff.Failures > 0 && !slices.ContainsFunc(g.Members, (*member).pending) {
		g.Backoff = backoff{}
	}
	d.scaleOut(wanted, r)
	d.scaleIn(wanted, r)
}

// currentReplacement returns the one replacement that runs: a refresh, else expired lifetimes, else rebalancing.
func (d decision) currentReplacement() replacement {
	g := d.group
	if active := g.activeRefresh(); active != nil {
		return d.refreshReplacement(active)
	}
	r := replacement{warmup: seconds(g.defaultWarmup()), reason: "the maximum instance lifetime"}
	r.minHealthy, r.maxHealthy = g.healthyPercentages()
	r.due = filter(g.Members, func(m *member) bool {
		return g.MaxLifetime > 0 && m.inService() && !m.Protected && d.now.Sub(m.Launched) >= seconds(g.MaxLifetime)
	})
	if len(r.due) == 0 {
		r.due = d.misplaced()
		r.reason = "an imbalance between Availability Zones"
		r.warmup = seconds(resource.Value(g.Warmup))
		r.minHealthy, r.maxHealthy = 100, 110 // the emptier zone may have no room, so the launch comes first
	}
	r.quota = len(r.due)
	return r
}

// misplaced returns the member that rebalancing replaces, if any. The choice is stored, because the replacement's
// launch evens out the zones before the replacement is ready.
func (d decision) misplaced() []*member {
	g := d.group
	movable := func(m *member) bool { return m.inService() && !m.Protected && !g.suspended(processRebalance) }
	for _, m := range g.Members {
		m.Misplaced = m.Misplaced && movable(m)
		if m.Misplaced {
			return []*member{m}
		}
	}
	if g.capacity() != g.Desired || slices.ContainsFunc(g.Members, (*member).pending) ||
		d.since(g.LaunchFailed) < failedLocationPause {
		return nil
	}
	sizes := zoneSizes(g.Members, nil)
	smallest := g.Desired
	for _, l := range g.Locations {
		smallest = min(smallest, sizes[l.Zone])
	}
	candidates := filter(g.Members, func(m *member) bool {
		return movable(m) && (!g.hasZone(m.Zone) || sizes[m.Zone] > smallest+1)
	})
	if len(candidates) == 0 {
		return nil
	}
	m := d.chooseVictim(candidates)
	m.Misplaced = true
	return []*member{m}
}

// countReady counts the members that can take requests. Those that are due for replacement need no warm-up.
func (d decision) countReady(r replacement) int {
	due := setOf(r.due)
	return count(d.group.Members, func(m *member) bool {
		if due[m] || !m.inService() || m.Unhealthy != "" {
			return due[m]
		}
		checking := d.seen.hasState(d.targetGroups, m.ID, elbv2.TargetHealthStateEnumInitial)
		return d.since(m.Since) >= r.warmup && !checking && !d.failsTargetCheck(m)
	})
}

// scaleOut records launches. While launches fail, it tries one at a time.
func (d decision) scaleOut(wanted int, r replacement) {
	g := d.group
	if g.suspended(processLaunch) || g.Backoff.lasts(d.now) {
		return
	}
	from := g.capacity()
	open := count(g.Members, func(m *member) bool { return m.ID == "" })
	n := min(wanted-from, maxOpenLaunches-open, maxMembers-len(g.Members))
	if g.Backoff.Failures > 0 {
		starting := count(g.Members, func(m *member) bool { return m.pending() && m.State != statePendingWait })
		n = min(n, 1-starting)
	}
	for ; n > 0 && !d.full(); n-- {
		cause := d.at("an instance was started in response to a difference between desired and actual capacity, "+
			"increasing the capacity from %d to %d.", from, wanted)
		if g.capacity() >= g.Desired {
			cause = d.at("an instance was started in response to %s.", r.reason)
		}
		place := d.chooseLocation(setOf(r.due))
		m := &member{
			Token:     resource.NewUUID(),
			Launched:  d.now,
			Zone:      place.Zone,
			Subnet:    place.Subnet,
			Source:    g.launchConfig().source(),
			Protected: g.ProtectNew,
		}
		g.Members = append(g.Members, m)
		d.begin(m, statePending, "Launching a new EC2 instance", strings.TrimSpace(g.Cause+"  "+cause))
	}
}

// scaleIn terminates surplus members. It counts only those in service, so that none leaves for one that is pending.
func (d decision) scaleIn(wanted int, r replacement) {
	g := d.group
	from := count(g.Members, (*member).inService)
	for n := from - wanted; n > 0 && !d.full() && !g.suspended(processTerminate); n-- {
		candidates := d.surplusCandidates(r)
		if len(candidates) == 0 {
			return
		}
		m := d.chooseVictim(candidates)
		cause := d.at("an instance was taken out of service in response to a difference between desired and actual "+
			"capacity, shrinking the capacity from %d to %d.  ", from, wanted)
		cause += d.at("instance %s was selected for termination.", m.ID)
		d.terminate(m, strings.TrimSpace(g.Cause+"  "+cause))
	}
}

// surplusCandidates returns the members from which scaling in chooses. A replacement that stops half way leaves a
// surplus too, which must not cost the group its ready instances.
func (d decision) surplusCandidates(r replacement) []*member {
	g := d.group
	removable := func(m *member) bool { return m.inService() && !m.Protected }
	if rejected := filter(d.rejectedMembers(), removable); len(rejected) > 0 {
		return rejected
	}
	r.due = filter(r.due, (*member).inService)
	due := filter(r.due, removable)
	switch {
	case len(due) == 0:
		return filter(g.Members, removable)
	case d.countReady(r) > g.Desired:
		return due
	}
	return nil
}

func (d decision) recentlyFailed(l location) bool { return d.since(l.Failed) < failedLocationPause }

// chooseLocation returns the emptiest subnet of the emptiest zone, not counting the members that are about to leave.
// Locations where launches have failed come last.
func (d decision) chooseLocation(leaving map[*member]bool) location {
	g := d.group
	zones := zoneSizes(g.Members, leaving)
	subnets := map[string]int{}
	for _, m := range g.Members {
		if m.active() && !leaving[m] {
			subnets[m.Subnet]++
		}
	}
	failed := func(l location) int64 {
		if d.recentlyFailed(l) {
			return l.Failed.UnixNano()
		}
		return 0
	}
	return slices.MinFunc(g.Locations, func(a, b location) int {
		byZone := cmp.Compare(zones[a.Zone], zones[b.Zone])
		if g.BalancedOnly && byZone != 0 {
			return byZone
		}
		return cmp.Or(cmp.Compare(failed(a), failed(b)), byZone, cmp.Compare(subnets[a.Subnet], subnets[b.Subnet]))
	})
}

// zoneSizes counts the active members of each zone, except some.
func zoneSizes(members []*member, except map[*member]bool) map[string]int {
	sizes := map[string]int{}
	for _, m := range members {
		if m.active() && !except[m] {
			sizes[m.Zone]++
		}
	}
	return sizes
}

func setOf(members []*member) map[*member]bool {
	set := make(map[*member]bool, len(members))
	for _, m := range members {
		set[m] = true
	}
	return set
}
