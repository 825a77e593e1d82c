package lockadmin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// balancedNode is a daemon that campaigns for twelve leases in one session.
type balancedNode struct {
	leases         []*kvsync.Lease
	terms          atomic.Int32
	fails, drained atomic.Bool
	stop           func()
}

func startBalancedNode(t *testing.T, srv *server.Server, name string) *balancedNode {
	// Virtual time stops with the test, and a session may still be closing in the background.
	t.Cleanup(func() { time.Sleep(30 * time.Second) })
	t.Helper()
	conn := connectInProcess(t, srv)
	bucket := kvstore.OpenSyncBucket(conn.JetStream())
	process := name + "/daemon"
	session := kvsync.NewSession(bucket, process, 20*time.Second)
	ctx, cancel := context.WithCancel(t.Context())
	var loops sync.WaitGroup
	n := &balancedNode{stop: func() {
		// In virtual time a peer's survey can start at this very instant, and find the node half stopped.
		synctest.Wait()
		cancel()
		loops.Wait()
	}}
	t.Cleanup(n.stop)
	lead := func(context.Context) error {
		n.terms.Add(1)
		if n.fails.Load() {
			return errors.Join(kvsync.ErrUnavailable, errors.New("broken node"))
		}
		return nil
	}
	for i := range 12 {
		lease := session.NewLease(fmt.Sprintf("work.%d", i))
		n.leases = append(n.leases, lease)
		loops.Go(func() { kvsync.RunElection(ctx, lease, lead, nil) })
	}
	log := slog.New(slog.DiscardHandler)
	balancer := &Balancer{Process: process, Conn: conn, Sync: bucket, Log: log}
	balancer.Leases = n.leases[:8]
	balancer.Costly = n.leases[8:]
	reporter := &LockReporter{
		Process: process, Incarnation: bucket.Incarnation(), Leases: n.leases, Sync: bucket,
		Balancer: balancer, Drained: n.drained.Load,
	}
	loops.Go(func() { _ = reporter.Run(ctx, conn) })
	loops.Go(func() { _ = balancer.Run(ctx) })
	loops.Go(func() { _ = balancer.WatchTransfers(ctx) })
	loops.Go(func() { _ = ServeTransfers(ctx, conn, n.leases, log) })
	time.Sleep(time.Second)
	return n
}

func (n *balancedNode) held() int {
	return len(slices.DeleteFunc(slices.Clone(n.leases), func(l *kvsync.Lease) bool { return !l.Held() }))
}

func TestBalancer_AfterStartAndReturn(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		n1 := startBalancedNode(t, srv, "n1")
		n2 := startBalancedNode(t, srv, "n2")
		n3 := startBalancedNode(t, srv, "n3")
		terms := func() int32 { return n1.terms.Load() + n2.terms.Load() + n3.terms.Load() }
		requireSettles := func() {
			time.Sleep(2 * time.Minute)
			for _, n := range []*balancedNode{n1, n2, n3} {
				require.LessOrEqual(t, n.held(), 6)
				require.GreaterOrEqual(t, n.held(), 2)
			}
			settled := terms()
			time.Sleep(2 * time.Minute)
			require.Equal(t, settled, terms(), "no lease moves again")
		}
		require.Equal(t, 12, n1.held())
		requireSettles()
		require.EqualValues(t, 24-n1.held(), terms(), "no lease has moved twice")
		require.InDelta(t, 4, n1.held(), 1)

		n1.stop()
		time.Sleep(time.Second)
		n1 = startBalancedNode(t, srv, "n1")
		require.Zero(t, n1.held())
		requireSettles()
	})
}

func TestBalancer_UnfitReceivers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		n1 := startBalancedNode(t, srv, "n1")
		for range 3 {
			restarting := startBalancedNode(t, srv, "n2")
			time.Sleep(40 * time.Second)
			restarting.stop()
			require.Zero(t, restarting.terms.Load())
		}
		n2 := startBalancedNode(t, srv, "n2")
		n2.drained.Store(true)
		time.Sleep(2 * time.Minute)
		require.Zero(t, n2.terms.Load())

		n2.drained.Store(false)
		n2.fails.Store(true)
		time.Sleep(20 * time.Minute)
		require.EqualValues(t, 12, n2.terms.Load(), "each lease is offered once")
		require.Equal(t, 12, n1.held())
	})
}

func TestBalancer_KeepsOperatorsTransfer(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		n1 := startBalancedNode(t, srv, "n1")
		n2 := startBalancedNode(t, srv, "n2")
		admin := newLockAdmin(t, srv)
		for _, node := range []string{"n2", "n1"} {
			_, err := admin.Transfer(t.Context(), "work.0", node)
			require.NoError(t, err)
		}
		time.Sleep(2 * time.Minute)
		require.Equal(t, 5, n2.held())
		require.True(t, n1.leases[0].Held())
	})
}

// A lease in a session is written only once, but must look renewed to operators and alerts.
func TestSessionLease_LooksRenewed(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		startBalancedNode(t, srv, "n1")
		admin := newLockAdmin(t, srv)
		follower := kvsync.NewLease(admin.bucket, "work.0", "n2/daemon", 20*time.Second)
		watch := NewLeaderWatch(admin.bucket, []*kvsync.Lease{follower})
		go func() { _ = watch.Run(t.Context()) }()
		time.Sleep(time.Minute)

		require.Zero(t, watch.leaderlessFor(follower))
		locks, err := admin.List(t.Context())
		require.NoError(t, err)
		require.Len(t, locks, 12, "the session is not listed")
		shown, err := admin.Show(t.Context(), "work.0")
		require.NoError(t, err)
		for _, lock := range append(locks, shown) {
			require.Less(t, lock.RenewedMS, lock.TTLMS/5)
		}
	})
}

func TestDoctor_IgnoresSessionsOfRemovedNodes(t *testing.T) {
	mark := []byte(`{"holder":"gone/daemon","ttl_ms":6600,"reason":"dead"}`)
	snap := &lockSnapshot{now: time.Now()}
	for _, key := range []string{"sqs.log.=session.A", kvsync.SessionPrefix + "B"} {
		snap.bucket.Entries = append(snap.bucket.Entries, kvstore.Entry{Key: key, Value: mark})
	}
	require.Empty(t, snap.holderFindings())
}
