package lockadmin

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// startCandidate starts a peer that campaigns for one lease and hands it over on request.
func startCandidate(t *testing.T, srv *server.Server, name string) (lease *kvsync.Lease, stop func()) {
	t.Helper()
	p := startPeer(t, srv, name, true)
	conn := connectInProcess(t, srv)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { kvsync.RunElection(ctx, p.lease(dns.ReconcileLeaseKey), nil, nil) })
	wg.Go(func() { _ = ServeTransfers(ctx, conn, p.leases, slog.New(slog.DiscardHandler)) })
	return p.lease(dns.ReconcileLeaseKey), func() {
		cancel()
		wg.Wait()
		p.stop()
	}
}

func TestTransfer(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		admin := newLockAdmin(t, srv)
		l1, stop1 := startCandidate(t, srv, "n1")
		time.Sleep(time.Second)
		l2, stop2 := startCandidate(t, srv, "n2")
		time.Sleep(time.Minute)
		before, held := l1.Token()
		require.True(t, held)

		_, err := admin.Transfer(t.Context(), "absent", "n2")
		require.ErrorIs(t, err, ErrLockNotHeld)
		_, err = admin.Transfer(t.Context(), l1.Key(), "n1")
		require.ErrorContains(t, err, "n1/daemon already holds it")
		_, err = admin.Transfer(t.Context(), l1.Key(), "n3")
		require.ErrorContains(t, err, "n3/daemon is not a candidate; the candidates are: n2/daemon")

		start := time.Now()
		lock, err := admin.Transfer(t.Context(), l1.Key(), "n2")
		require.NoError(t, err)
		assert.Less(t, time.Since(start), 2*time.Second, "must not wait for the lease to expire")
		assert.Equal(t, "n2/daemon", lock.Holder)
		synctest.Wait() // the store confirms before n2 has read the response to its write
		after, held := l2.Token()
		require.True(t, held)
		assert.Equal(t, after.Generation, lock.Generation)
		assert.Greater(t, after.Generation, before.Generation)
		assert.False(t, l1.Held())
		stop1()
		_, err = admin.Transfer(t.Context(), l1.Key(), "n1")
		require.ErrorContains(t, err, "n1/daemon is not a candidate")
		stop2()

		// A lease that was acquired without an election cannot be handed over.
		n4, n5 := startPeer(t, srv, "n4", true), startPeer(t, srv, "n5", true)
		_, err = n4.lease(dns.ReconcileLeaseKey).TryLock(t.Context())
		require.NoError(t, err)
		conn := connectInProcess(t, srv)
		ctx, cancel := context.WithCancel(t.Context())
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			_ = ServeTransfers(ctx, conn, n4.leases, slog.New(slog.DiscardHandler))
		}()
		time.Sleep(time.Second)
		_, err = admin.Transfer(t.Context(), l1.Key(), "n5")
		require.ErrorContains(t, err, "not the leader")
		cancel()
		<-stopped
		_, err = admin.Transfer(t.Context(), l1.Key(), "n5")
		require.Error(t, err, "no process serves transfers")
		n4.stop()
		n5.stop()
	})
}
