package elbv2

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// targetVerdict is what a pass has found out about a group's targets, by registration.
type targetVerdict struct {
	health dataplane.Health
	// gone has the Drained time of each target that has drained or was terminated.
	gone map[string]time.Time
	// failed is groupHealth.Failed.
	failed map[string]time.Time
}

// judgeTargets decides the health of a group's targets, and which to remove. A group that no balancer uses has no
// sightings.
func judgeTargets(clock *schedule, v *view, vpcs *records.Snapshot, g *group, sightings []sighting) targetVerdict {
	inUse := sightings != nil
	// Whoever waits for a target to drain stops it next, so every appliance must have stopped using it.
	behind := slices.ContainsFunc(sightings, sighting.behind)
	recorded := v.recordedHealth(g)
	reported := reportedHealth(g.ID, sightings)
	verdict := targetVerdict{health: dataplane.Health{}, gone: map[string]time.Time{}}
	for _, t := range g.Targets {
		id := t.Registration
		state := instanceState(vpcs, g, t)
		drained := t.draining() && (!inUse || clock.due(t.Drained) && !behind)
		switch {
		case drained || state == ec2api.InstanceTerminated:
			verdict.gone[id] = t.Drained
		case t.draining() || !inUse || g.Check.Disabled:
		case state != ec2api.InstanceRunning:
			verdict.health[id] = elbv2api.Health{
				State:       elbv2api.Unused,
				Reason:      "Target.InvalidState",
				Description: "Target is in the " + state + " state",
			}
		case !settled(reported[id]) && settled(recorded[id]): // a new appliance or a new leader does not start it over
			verdict.health[id] = recorded[id]
		case reported[id].Reason != "" || settled(reported[id]):
			verdict.health[id] = reported[id]
		}
	}
	verdict.failed = v.failureTimes(g, verdict.health, clock.now)
	return verdict
}

// failureTimes returns the next groupHealth.Failed.
func (v *view) failureTimes(g *group, next dataplane.Health, now time.Time) map[string]time.Time {
	if g.attributes().number(unhealthyDraining) == 0 {
		return nil
	}
	recorded := resource.Value(records.Find[groupHealth](v.Snapshot, g.ID))
	failed := map[string]time.Time{}
	for id, h := range next {
		if h.State != elbv2api.Unhealthy {
			continue
		}
		if since, known := recorded.Failed[id]; known {
			failed[id] = since
		} else if recorded.Targets[id].State == elbv2api.Healthy {
			failed[id] = now
		}
	}
	return failed
}

// drainsUnhealthy reports whether an unhealthy target is within its group's unhealthy draining interval.
func (v *view) drainsUnhealthy(g *group, t *target) bool {
	interval := time.Duration(g.attributes().number(unhealthyDraining)) * time.Second
	since, known := resource.Value(records.Find[groupHealth](v.Snapshot, g.ID)).Failed[t.Registration]
	return known && interval > 0 && time.Since(since) < interval
}

// recordTargets writes a verdict, unless it changes nothing.
func (l *leader) recordTargets(ctx context.Context, v *view, g *group, verdict targetVerdict) error {
	if len(verdict.gone) == 0 && maps.Equal(v.recordedHealth(g), verdict.health) {
		return nil
	}
	return l.write(ctx, g, func(tx *records.Tx) {
		tx.Put(&groupHealth{Head: statusHead(g), Targets: verdict.health, Failed: verdict.failed})
		if len(verdict.gone) == 0 {
			return
		}
		current := records.Edit[group](tx, g.Account, g.ID)
		current.Targets = slices.DeleteFunc(current.Targets, func(t target) bool {
			drained, gone := verdict.gone[t.Registration]
			return gone && drained.Equal(t.Drained) // unless it was registered again meanwhile
		})
		tx.Put(current)
	})
}

func settled(h elbv2api.Health) bool {
	return h.State == elbv2api.Healthy || h.State == elbv2api.Unhealthy
}

// reportedHealth merges the appliances' reports on a group. A target is initial until each of them has a verdict. Then
// one that finds it healthy is enough, so that a zone that is cut off does not get all targets replaced.
func reportedHealth(group string, sightings []sighting) dataplane.Health {
	rank := map[string]int{elbv2api.Unhealthy: 1, elbv2api.Healthy: 2, elbv2api.Initial: 3}
	merged := dataplane.Health{}
	for _, s := range sightings {
		if s.report == nil {
			continue
		}
		groups := s.want.config.Groups
		i := slices.IndexFunc(groups, func(g dataplane.Group) bool { return g.ID == group })
		for _, t := range groups[i].CheckedTargets() {
			h := cmp.Or(s.report.Health[t.ID], elbv2api.Health{State: elbv2api.Initial})
			// An appliance faces the internet, so what it says is bounded before it is stored.
			if rank[h.State] > rank[merged[t.ID].State] && len(h.Reason)+len(h.Description) <= 128 {
				merged[t.ID] = h
			}
		}
	}
	return merged
}
