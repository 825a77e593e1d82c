package agent

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/lifecycle"
	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/machine"
)

// recoverable returns the spec of a machine for n1 whose root volume is replicated.
func (c *cluster) recoverable(name string) api.Spec {
	volume := &api.Volume{VolumeSpec: api.VolumeSpec{Name: "replicated-" + name, Account: "tenant"}, Replicated: true}
	_, err := records.Change(c.t.Context(), c.nodes[0].agent.opts.Records, func(tx *records.Tx) (bool, error) {
		tx.Put(volume)
		return true, nil
	}, api.StorageScope)
	require.NoError(c.t, err)
	s := spec(name)
	s.Volumes = []api.VolumeMount{{Name: volume.Name, Root: true}}
	s.Placement = api.Placement{Recover: true, Strategy: api.Pack}
	return s
}

func (c *cluster) claimHolder(name string) string {
	claims := kvsync.NewClaimGroup(kvstore.OpenSyncBucket(c.js), machines.ClaimPrefix, "test")
	token, _, err := claims.Get(name).Holder(c.t.Context())
	require.NoError(c.t, err)
	return token.Holder
}

// stateOf returns the state of a machine on one host, or "" if the host does not have it.
func (n *testNode) stateOf(ctx context.Context, name string) machine.State {
	seen, _ := n.Status(ctx, name)
	return seen.State
}

func TestRecovery_StaleCopyIsKilled(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		n1 := c.nodes[0]
		require.True(t, c.apply(c.recoverable("a")).Recoverable)
		optedOut := c.recoverable("b")
		optedOut.Placement.Recover = false
		c.apply(optedOut)
		n1.stop() // 7 s after its last heartbeat

		require.True(t, c.after(3*beat, "a").Unreachable)
		require.Equal(t, "n1/1", c.truth("a"))
		m := c.after(beat/2, "a")
		require.Equal(t, "n2/2", c.truth("a"))
		require.Equal(t, api.Running, m.State)
		require.False(t, m.Unreachable)
		require.Equal(t, machine.Running, n1.stateOf(t.Context(), "a"))

		c.restart(n1)
		m = c.after(time.Second/2, "a") // a graceful shutdown takes a second
		require.Empty(t, n1.stateOf(t.Context(), "a"))
		require.Empty(t, n1.Held("a"))
		require.Equal(t, api.Running, m.State)
		require.Equal(t, "n2/agent", c.claimHolder("a"))
		require.Equal(t, "n2/2 n1/1", c.truth("a")+" "+c.truth("b"))
		c.retireAll()
	})
}

func TestRecovery_NewMonitorKeepsTheClock(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		successor := newDaemon(c.js, "successor")
		c.run(successor.RunRecords)
		c.apply(c.recoverable("a"))
		c.nodes[0].stop()
		c.stopMonitor()
		c.pass(2 * beat)
		c.run(successor.RunMonitor)
		c.pass(2 * beat)
		require.Equal(t, "n2/2", c.truth("a"))
	})
}

func TestRecovery_NotAfterGeneralFailure(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		c.apply(c.recoverable("a"))
		for _, n := range c.nodes {
			n.stop()
		}
		c.pass(10 * beat)
		c.restart(c.nodes[1])
		c.pass(2 * beat)
		c.restart(c.nodes[0])
		c.pass(10 * beat)
		require.Equal(t, "n1/1", c.truth("a"))
	})
}

func TestRecovery_WaitsForRoomAndStorage(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		c.apply(c.recoverable("a"))
		n2 := c.nodes[1]
		n2.drained.Store(true)
		c.nodes[0].stop()
		m := c.after(5*beat, "a")
		require.True(t, m.Moving)
		require.Contains(t, m.Blocked, "node n2 is drained")

		n2.storageDown.Store(true)
		n2.drained.Store(false)
		m = c.after(2*beat+lifecycle.StartPatience, "a")
		require.Equal(t, api.Pending, m.State)
		require.Equal(t, "n1", m.From)
		n2.storageDown.Store(false)
		require.Empty(t, c.after(2*beat, "a").From)
		require.Equal(t, "n2/2", c.truth("a"))
	})
}

func TestRecovery_StopAndStartOnLostNode(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		s := c.recoverable("a")
		c.apply(s)
		c.nodes[0].stop()
		s.Stopped = true
		require.Equal(t, api.Stopping, c.apply(s).State)
		require.Equal(t, api.Stopped, c.after(4*beat, "a").State)
		s.Stopped = false
		require.Equal(t, api.Running, c.apply(s).State)
		require.Equal(t, "n2/2", c.truth("a"))
	})
}

func TestRecovery_NodeReplacedUnderItsName(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		c.apply(c.recoverable("a"))
		n1 := c.nodes[0]
		n1.stop()
		require.NoError(t, n1.end("a", machine.ReasonLost))
		require.NoError(t, n1.Delete(t.Context(), "a"))
		c.pass(2 * beat)
		c.restart(n1)
		require.Equal(t, api.Running, c.after(5*beat, "a").State)
		require.Equal(t, "n1/2", c.truth("a"))
	})
}

func TestMove_ShutsDownBeforeTheNodeChanges(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		s := spec("a")
		s.Volumes = []api.VolumeMount{{Name: "v"}}
		c.apply(s)
		s.Moves++
		_, err := c.Ensure(t.Context(), "tenant", s)
		require.NoError(t, err)
		m := c.after(time.Second/2, "a")
		require.Equal(t, api.Pending, m.State)
		require.Equal(t, "n1", m.Node)
		require.Equal(t, "n1/1", c.truth("a"))

		require.Equal(t, api.Running, c.after(2*time.Second, "a").State)
		require.Empty(t, c.nodes[0].Held("a"))
		require.False(t, c.apply(s).Moving, "the same spec does not move it again")
		require.Equal(t, "n2/2", c.truth("a"))
		c.retireAll()
	})
}

func TestEvacuation_MovesOnlyRecoverableMachines(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		c.apply(c.recoverable("a"))
		local := spec("b")
		local.Volumes = []api.VolumeMount{{Name: "v", Root: true}}
		local.Placement = api.Placement{Recover: true, Strategy: api.Pack}
		c.apply(local)
		c.nodes[0].drained.Store(true)
		require.True(t, c.after(beat/2, "a").Draining)
		require.Equal(t, "n1/1", c.truth("a"))
		c.nodes[0].evacuating.Store(true)
		c.pass(3 * time.Second) // before the next regular heartbeat
		require.Equal(t, "n2/2 n1/1", c.truth("a")+" "+c.truth("b"))
	})
}
