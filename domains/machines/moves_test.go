package machines

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func drained(o *api.Offer) { o.Draining = true }

func (p *plane) get(name string) *api.Machine {
	m, err := p.Get(p.t.Context(), tenant, name)
	require.NoError(p.t, err)
	return m
}

// reportReleased reports that a machine's node has shut it down on request.
func (p *plane) reportReleased(name string) {
	_, r, err := p.find(p.t.Context(), tenant, name)
	require.NoError(p.t, err)
	status := api.Status{State: api.Stopped, Reason: api.ReasonRequested}
	p.put(r.Node, api.KindReport, name, &api.Report{UID: r.UID, Run: r.Run, Status: status})
}

func TestMove_BlockedUntilTheDrainEnds(t *testing.T) {
	onPlane(t, 1, func(t *testing.T, p *plane) {
		pass := p.enableZones()
		spec := small("a")
		p.ensure(spec)
		p.report("a", api.Running)
		p.beat("n1", drained)
		spec.Moves++
		require.Contains(t, p.ensure(spec).Blocked, "no other node")
		pass()
		require.Equal(t, api.Running, p.get("a").State)

		p.beat("n1", withRBD)
		p.beat("n2", withRBD)
		pass()
		require.False(t, p.ensure(spec).Moving)
	})
}

func TestMove_ReservesAndLosesItsDestination(t *testing.T) {
	onPlane(t, 2, func(t *testing.T, p *plane) {
		pass := p.enableZones()
		spec := small("a")
		p.ensure(spec)
		spec.Moves++
		p.ensure(spec)
		pass()
		room, err := p.Fits(t.Context(), small(), 100)
		require.NoError(t, err)
		require.Equal(t, 6, room, "it counts on both nodes")

		p.beat("n2", drained)
		p.reportReleased("a")
		require.Equal(t, api.Pending, p.get("a").State, "its owner never sees a stop")
		pass()
		p.report("a", api.Running)
		m := p.get("a")
		require.Equal(t, "n1", m.Node)
		require.Equal(t, api.Running, m.State)
		require.Contains(t, m.Blocked, "node n2 is drained")
	})
}

func TestMove_StoppedHalfWay(t *testing.T) {
	onPlane(t, 2, func(t *testing.T, p *plane) {
		pass := p.enableZones()
		spec := small("a")
		p.ensure(spec)
		spec.Moves++
		p.ensure(spec)
		pass()
		spec.Stopped = true
		p.ensure(spec)
		p.reportReleased("a")
		pass()
		require.Equal(t, api.Stopped, p.get("a").State)
		spec.Stopped = false
		m := p.ensure(spec)
		require.Equal(t, "n2", m.Node)
		require.False(t, m.Moving)
	})
}

func TestMove_StartReportsTheDrainedNodeItCopiesFrom(t *testing.T) {
	onPlane(t, 2, func(t *testing.T, p *plane) {
		p.enableZones()
		spec := p.onVolume("a", false)
		p.ensure(spec)
		p.report("a", api.Stopped)
		p.beat("n1", drained)
		spec.Starts++
		m := p.ensure(spec)
		require.Equal(t, "n2", m.Node)
		require.Equal(t, "n1", m.From)
		p.report("a", api.Running)
		require.Empty(t, p.get("a").From)
	})
}

func TestRecovery_ByDaemonThatStartedAfterTheLoss(t *testing.T) {
	onPlane(t, 0, func(t *testing.T, p *plane) {
		p.beat("n1", withRBD)
		p.enableZones()
		spec := p.onVolume("a", true)
		spec.Placement.Recover = true
		p.ensure(spec)

		later := newPlane(t, p.js)
		pass := later.enableZones()
		for range api.RecoverAfter + 2 {
			<-time.After(time.Second) // virtual time
			later.beat("n2", withRBD)
			pass()
		}
		require.Equal(t, "n2", later.get("a").Node)
	})
}

func TestRecovery_KeepsPartitionsAndHolds(t *testing.T) {
	onPlane(t, 0, func(t *testing.T, p *plane) {
		p.beat("n1", withRBD)
		pass := p.enableZones()
		held := p.onVolume("held", true)
		held.Placement = api.Placement{Recover: true, Hold: "h"}
		require.NoError(t, p.SetHold(t.Context(), tenant, "h", held.Resources, 1))
		p.ensure(held)
		for _, name := range []string{"first", "second"} {
			spec := p.onVolume(name, true)
			spec.Placement = api.Placement{Recover: true, Group: "g", Partition: name}
			p.ensure(spec)
			p.beat("n2", withRBD)
		}
		for range api.RecoverAfter + 1 {
			<-time.After(time.Second) // virtual time
			p.beat("n2", withRBD)
			pass()
		}
		require.Equal(t, "n2", p.get("held").Node)
		holds, err := p.ListHolds(t.Context())
		require.NoError(t, err)
		require.Equal(t, []string{"n2"}, holds[0].Nodes)
		require.Contains(t, p.get("first").Blocked, "placement group")
	})
}
