package lockadmin

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/domains/route53"
	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func connectInProcess(t *testing.T, srv *server.Server) *messaging.Conn {
	t.Helper()
	conn, err := messaging.Connect(t.Context(), messaging.Options{Name: "n1/daemon", InProcess: srv})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return conn
}

// peer is a process that is a candidate for some leases.
type peer struct {
	leases []*kvsync.Lease
	stop   func()
}

func startPeer(t *testing.T, srv *server.Server, name string, responds bool) *peer {
	t.Helper()
	conn := connectInProcess(t, srv)
	bucket := kvstore.OpenSyncBucket(conn.JetStream())
	p := &peer{}
	for _, key := range []string{dns.ReconcileLeaseKey, route53.RealizeLeaseKey, route53.VerifyLeaseKey} {
		lease := election.NewLeaderLease(bucket, key, name+"/daemon", election.WithTTL(20*time.Second))
		p.leases = append(p.leases, lease)
	}
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if responds {
			reporter := LockReporter{
				Process: name + "/daemon", Incarnation: bucket.Incarnation(), Leases: p.leases, Sync: bucket,
			}
			_ = reporter.Run(ctx, conn)
		}
	}()
	p.stop = func() {
		cancel()
		<-stopped
		for _, lease := range p.leases {
			if token, held := lease.Token(); held {
				lease.Unlock(context.WithoutCancel(ctx), token)
			}
		}
	}
	return p
}

// lease returns the lease of a key.
func (p *peer) lease(key string) *kvsync.Lease {
	return p.leases[slices.IndexFunc(p.leases, func(l *kvsync.Lease) bool { return l.Key() == key })]
}

func newLockAdmin(t *testing.T, srv *server.Server) *LockAdmin {
	return NewLockAdmin(connectInProcess(t, srv))
}

func TestList_IncludesHolderReports(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		_, err := newLockAdmin(t, srv).List(t.Context())
		require.ErrorIs(t, err, ErrNoLockBucket, "listing must not create the bucket")

		n1, n2 := startPeer(t, srv, "n1", true), startPeer(t, srv, "n2", true)
		silent := startPeer(t, srv, "n3", false)
		token1, err := n1.lease(dns.ReconcileLeaseKey).TryLock(t.Context())
		require.NoError(t, err)
		token2, err := n2.lease(route53.RealizeLeaseKey).TryLock(t.Context())
		require.NoError(t, err)
		token3, err := silent.lease(route53.VerifyLeaseKey).TryLock(t.Context())
		require.NoError(t, err)
		time.Sleep(time.Second)

		list, err := newLockAdmin(t, srv).List(t.Context())
		require.NoError(t, err)
		require.Len(t, list, 3)
		held := new((time.Second).Milliseconds())
		validity := (20*time.Second*2/3 - time.Second).Milliseconds()
		ttl := (20 * time.Second).Milliseconds()
		age := (1500 * time.Millisecond).Milliseconds() // includes the survey
		assert.Equal(t, Lock{
			Key: "dns.reconcile", Holder: "n1/daemon", Generation: token1.Generation,
			AgeMS: held, RenewedMS: age, TTLMS: ttl,
			Answered: true, ValidForMS: validity, Contenders: []string{"n2/daemon"},
		}, list[0])
		assert.Equal(t, Lock{
			Key: "route53.realize", Holder: "n2/daemon", Generation: token2.Generation,
			AgeMS: held, RenewedMS: age, TTLMS: ttl,
			Answered: true, ValidForMS: validity, Contenders: []string{"n1/daemon"},
		}, list[1])
		assert.Equal(t, Lock{
			Key: "route53.verify", Holder: "n3/daemon", Generation: token3.Generation,
			AgeMS: &age, RenewedMS: age, TTLMS: ttl,
			Contenders: []string{"n1/daemon", "n2/daemon"},
		}, list[2], "the holder does not respond")

		one, err := newLockAdmin(t, srv).Show(t.Context(), "dns.reconcile")
		require.NoError(t, err)
		assert.Equal(t, token1.Generation, one.Generation)
		assert.True(t, one.Answered)

		// Renewals are due every 3.3 s, but the age still counts from the acquisition.
		time.Sleep(10 * time.Second)
		list, err = newLockAdmin(t, srv).List(t.Context())
		require.NoError(t, err)
		assert.Greater(t, *list[0].AgeMS, int64(10_000))
		assert.Less(t, list[0].RenewedMS, int64(4_000))
		assert.Nil(t, list[2].AgeMS, "the holder does not respond, and the record has been renewed")
		_, err = newLockAdmin(t, srv).Show(t.Context(), "absent")
		require.ErrorIs(t, err, ErrLockNotHeld)
		require.EqualError(t, err, "show lock absent: no lock of that name is held")
		n1.stop()
		n2.stop()
		silent.stop()
	})
}

func TestBreak_RequiresGeneration(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		n1 := startPeer(t, srv, "n1", true)
		token, err := n1.lease(dns.ReconcileLeaseKey).TryLock(t.Context())
		require.NoError(t, err)
		lost := n1.lease(dns.ReconcileLeaseKey).Lost()

		admin := newLockAdmin(t, srv)
		ctx, cancel := context.WithCancel(t.Context())
		changes, err := admin.Watch(ctx, "")
		require.NoError(t, err)
		assert.Equal(t, kvsync.Change{Key: "dns.reconcile", Token: token, Why: kvsync.WhyAcquired}, <-changes)
		err = admin.Break(t.Context(), "dns.reconcile", token.Generation+1, "test")
		require.ErrorIs(t, err, kvsync.ErrRevisionMismatch)
		require.NoError(t, admin.Break(t.Context(), "dns.reconcile", token.Generation, "test"))
		// A slow watcher misses the record with the reason and sees only its deletion.
		assert.Contains(t, []kvsync.Why{kvsync.WhyBroken, kvsync.WhyReleased}, (<-changes).Why)
		cancel()
		for range changes {
		}
		<-lost
		require.ErrorIs(t, admin.Break(t.Context(), "dns.reconcile", token.Generation, "test"), ErrLockNotHeld)
		n1.stop()
	})
}

func TestLocks_InvalidRecordsAndResponses(t *testing.T) {
	entry := kvstore.Entry{Key: "k", Value: []byte("garbage"), Rev: 7}
	report := ProcessLocks{Process: "n1/daemon", Locks: []LeaseView{{Key: "k"}, {Key: "other", Held: true}}}
	lock := newLock(entry, []ProcessLocks{report}, time.Now())
	assert.True(t, lock.Undecodable)
	assert.Equal(t, uint64(7), lock.Generation)
	assert.Equal(t, []string{"n1/daemon"}, lock.Contenders)

	entry.Value = []byte(`{"holder":"n1/daemon","generation":3}`)
	report.Locks = []LeaseView{{Key: "k", Held: true, Generation: 2}}
	lock = newLock(entry, []ProcessLocks{report}, time.Now())
	assert.False(t, lock.Answered, "the holder reports an older acquisition")

	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		conn := connectInProcess(t, srv)
		ctx, cancel := context.WithCancel(t.Context())
		stopped := make(chan error, 1)
		go func() {
			stopped <- conn.Answer(ctx, LocksSubject, func([]byte) ([]byte, error) { return []byte("?"), nil })
		}()
		synctest.Wait()
		processes, err := SurveyLocks(t.Context(), connectInProcess(t, srv))
		require.NoError(t, err)
		assert.Empty(t, processes)
		cancel()
		<-stopped
	})
}

func TestLockAdminList_OnDemandLeases(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		for _, name := range []string{"n1/daemon", "n2/daemon"} {
			conn := connectInProcess(t, srv)
			bucket := kvstore.OpenSyncBucket(conn.JetStream())
			group := kvsync.NewLeaseGroup(bucket, "logs.", name, 20*time.Second)
			used := group.Get("used")
			unused := group.Get("unused")
			reporter := LockReporter{Process: name, OnDemand: []*kvsync.Lease{used, unused}, Sync: bucket}
			running.Go(func() { _ = reporter.Run(ctx, conn) })
			running.Go(func() {
				lead := func(term context.Context) error {
					<-term.Done()
					return nil
				}
				kvsync.RunElection(ctx, used, lead, nil)
			})
			<-time.After(time.Second)
			views := reporter.report().Locks
			require.Len(t, views, 1)
			assert.Equal(t, "logs.used", views[0].Key)
		}
		list, err := newLockAdmin(t, srv).List(t.Context())
		require.NoError(t, err)
		require.Len(t, list, 2, "the session and its member")
		for _, lock := range list {
			assert.Equal(t, "n1/daemon", lock.Holder)
			assert.True(t, lock.Answered, lock.Key)
			assert.Positive(t, lock.ValidForMS, lock.Key)
		}
		assert.Equal(t, []string{"n2/daemon"}, list[1].Contenders)
	})
}
