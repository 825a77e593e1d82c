package kvsync_test

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/kvsynctest"
)

func newSessionLease(store kvsync.KVStore, key, holder string, ttl time.Duration) *kvsync.Lease {
	return kvsync.NewSession(store, holder, ttl).NewLease(key)
}

type leaseConstructor = func(kvsync.KVStore, string, string, time.Duration) *kvsync.Lease

// timeToLock returns how long a lease takes to acquire, and fails if that is more than 3T.
func timeToLock(t *testing.T, lease *kvsync.Lease) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*ttl)
	defer cancel()
	start := time.Now()
	_, err := lease.Lock(ctx)
	require.NoError(t, err)
	t.Cleanup(lease.Close)
	return time.Since(start)
}

func TestSession_RenewsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		srv := kvsynctest.NewServer()
		store := srv.Client("a")
		session := kvsync.NewSession(store, "a", ttl)
		leases := []*kvsync.Lease{session.NewLease("dns.zones"), session.NewLease("backup")}
		require.Panics(t, func() { kvsync.NewLease(store, "backup", "a", ttl) })
		for _, lease := range leases {
			lock(t, lease)
		}
		before := store.Count(kvsynctest.Swap)
		time.Sleep(100*renew + eps)
		require.Equal(t, 100, store.Count(kvsynctest.Swap)-before)
		for _, lease := range leases {
			require.True(t, lease.Held())
			lease.Close()
		}
		require.Empty(t, srv.Keys())
		lock(t, session.NewLease("backup"))
	})
}

func TestSession_TakeoverTime(t *testing.T) {
	for name, c := range map[string]struct {
		holder, waiter  leaseConstructor
		waiterTTL, most time.Duration
	}{
		"sessions":                {newSessionLease, newSessionLease, ttl, ttl},
		"shorter time to live":    {newSessionLease, newSessionLease, ttl / 3, ttl},
		"from an earlier release": {kvsync.NewLease, newSessionLease, ttl / 3, ttl},
		"to an earlier release":   {newSessionLease, kvsync.NewLease, ttl, ttl * 4 / 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				srv := kvsynctest.NewServer()
				store := srv.Client("a")
				lock(t, c.holder(store, "x", "a", ttl))
				const lastRenewal = 7 * renew
				time.AfterFunc(lastRenewal+eps, func() { store.SetFault(all(kvsynctest.Fate{Lost: true})) })
				waited := timeToLock(t, c.waiter(srv.Client("b"), "x", "b", c.waiterTTL)) - lastRenewal
				require.GreaterOrEqual(t, waited, ttl)
				require.LessOrEqual(t, waited, c.most+eps)
			})
		})
	}
}

func TestSession_WorkThatDoesNotStop(t *testing.T) {
	for _, otherLease := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			srv := kvsynctest.NewServer()
			session := kvsync.NewSession(srv.Client("a"), "a", ttl)
			if otherLease {
				lock(t, session.NewLease("y"))
			}
			ctx, stop := context.WithCancel(t.Context())
			go kvsync.RunElection(ctx, session.NewLease("x"), func(context.Context) error {
				<-t.Context().Done()
				return nil
			}, nil)
			synctest.Wait()
			stop()
			waited := timeToLock(t, newSessionLease(srv.Client("b"), "x", "b", ttl))
			require.GreaterOrEqual(t, waited, ttl/3+ttl)
			require.LessOrEqual(t, waited, ttl/3+ttl+renew)
			time.Sleep(ttl) // lets the idle session close
		})
	}
}

type silentWatches struct{ kvsync.KVStore }

func (silentWatches) Watch(context.Context, string) (<-chan kvsync.Update, error) {
	return make(chan kvsync.Update), nil
}

func TestSession_BreakWithSilentWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		srv := kvsynctest.NewServer()
		lease := newSessionLease(silentWatches{srv.Client("a")}, "x", "a", ttl)
		token := lock(t, lease)
		synctest.Wait()
		require.NoError(t, kvsync.Break(t.Context(), srv.Client("b"), "x", token, "test"))
		time.Sleep(ttl + 2*renew)
		require.False(t, lease.Held())
	})
}

type eventCounter struct {
	*kvsynctest.Client
	mu     sync.Mutex
	counts map[string]int
}

func (c *eventCounter) Record(e kvsync.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[fmt.Sprintf("%s %s %s", e.Key, e.Kind, e.Reason)]++
}

func (c *eventCounter) snapshot() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.counts)
}

// Dashboards and alerts select a lease's metrics by its key and by the reason of a loss.
func TestSession_EventsNameTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &eventCounter{Client: kvsynctest.NewServer().Client("a"), counts: map[string]int{}}
		lock(t, newSessionLease(store, "x", "a", ttl))
		time.Sleep(3*renew + eps)
		store.SetFault(all(kvsynctest.Fate{Err: kvsync.ErrUnavailable}))
		time.Sleep(ttl)
		want := map[string]int{"x acquired created": 1, "x renewed ": 3, "x lost expired": 1}
		require.Equal(t, want, store.snapshot())
	})
}

func TestElection_ResumesAfterStall(t *testing.T) {
	for _, newLease := range []leaseConstructor{kvsync.NewLease, newSessionLease} {
		synctest.Test(t, func(t *testing.T) {
			store := kvsynctest.NewServer().Client("a")
			lease := newLease(store, "x", "a", ttl)
			go kvsync.RunElection(t.Context(), lease, nil, nil)
			synctest.Wait()
			first, _ := lease.Token()
			store.SetFault(all(kvsynctest.Fate{Err: kvsync.ErrUnavailable}))
			time.Sleep(valid + eps)
			require.False(t, lease.Held())
			store.SetFault(nil)
			time.Sleep(renew)
			second, held := lease.Token()
			require.True(t, held)
			require.Greater(t, second.Generation, first.Generation)
		})
	}
}
