package kvsync_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/kvsynctest"
)

// deposedLeader stores the next write of member x, but reports it as rejected, as JetStream can during an election.
type deposedLeader struct {
	*kvsynctest.Client
	armed bool
}

func (d *deposedLeader) CompareAndSwap(ctx context.Context, key string, value []byte, rev uint64) (uint64, error) {
	newRev, err := d.Client.CompareAndSwap(ctx, key, value, rev)
	if err == nil && strings.HasSuffix(key, ".x") && d.armed {
		d.armed = false
		return 0, kvsync.ErrRevisionMismatch
	}
	return newRev, err
}

func TestGroupMemberStoredDespiteRejection(t *testing.T) {
	// start returns two groups. The first has a live session, and its next write of x is falsely rejected.
	start := func(t *testing.T) (a *kvsynctest.Client, ga, gb *kvsync.LeaseGroup) {
		srv := kvsynctest.NewServer()
		a = srv.Client("inc-a")
		ga = kvsync.NewLeaseGroup(&deposedLeader{Client: a, armed: true}, prefix, "a/daemon", ttl)
		lock(t, ga.Get("y"))
		return a, ga, kvsync.NewLeaseGroup(srv.Client("inc-b"), prefix, "b/daemon", ttl)
	}
	failOnce := func(t *testing.T, a *kvsynctest.Client, x *kvsync.Lease) {
		a.SetFault(ofX(kvsynctest.Load, kvsynctest.Fate{Err: kvsync.ErrUnavailable}))
		_, err := x.TryLock(t.Context())
		require.ErrorIs(t, err, kvsync.ErrUnavailable)
		a.SetFault(nil)
	}
	t.Run("adopted after a stale read", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			a, ga, _ := start(t)
			staleReads := 2 // an absent key is read twice
			a.SetFault(func(r kvsynctest.Request) kvsynctest.Fate {
				if r.Kind != kvsynctest.Load || !strings.HasSuffix(r.Key, ".x") {
					return kvsynctest.Fate{}
				}
				staleReads--
				return kvsynctest.Fate{Stale: staleReads >= 0}
			})
			lock(t, ga.Get("x"))
		})
	})
	t.Run("adopted by the next attempt", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			a, ga, _ := start(t)
			failOnce(t, a, ga.Get("x"))
			lock(t, ga.Get("x"))
			time.Sleep(10 * ttl)
			require.True(t, ga.Get("x").Held())
		})
	})
	t.Run("deleted after several stale reads", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			a, ga, gb := start(t)
			a.SetFault(ofX(kvsynctest.Load, kvsynctest.Fate{Stale: true}))
			for range 20 {
				_, err := ga.Get("x").TryLock(t.Context())
				require.Error(t, err)
			}
			ga.Forget("x")
			time.Sleep(2 * renew)
			a.SetFault(nil)
			time.Sleep(renew + eps)
			lock(t, gb.Get("x"))
			require.True(t, ga.Get("y").Held())
		})
	})
	t.Run("deleted without another attempt", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			a, ga, gb := start(t)
			failOnce(t, a, ga.Get("x"))
			time.Sleep(renew + eps)
			lock(t, gb.Get("x"))
			require.True(t, ga.Get("y").Held())
		})
	})
}

// Claims never expire, so one whose acquisition failed must not stay.
func TestClaimStoredDespiteRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		srv := kvsynctest.NewServer()
		a := srv.Client("inc-a")
		reads := 0
		a.SetFault(func(r kvsynctest.Request) kvsynctest.Fate {
			if r.Kind != kvsynctest.Load {
				return kvsynctest.Fate{}
			}
			reads++
			if reads > 1 {
				return kvsynctest.Fate{}
			}
			return kvsynctest.Fate{Err: kvsync.ErrUnavailable}
		})
		_, err := kvsync.NewClaim(&deposedLeader{Client: a, armed: true}, "machine.x", "a").TryLock(t.Context())
		require.ErrorIs(t, err, kvsync.ErrUnavailable)

		_, err = kvsync.NewClaim(srv.Client("inc-b"), "machine.x", "b").TryLock(t.Context())
		require.NoError(t, err)
	})
}

func TestClaimTakenOverDespiteRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		srv := kvsynctest.NewServer()
		from, err := kvsync.NewClaim(srv.Client("inc-b"), "machine.x", "b").TryLock(t.Context())
		require.NoError(t, err)
		a := &deposedLeader{Client: srv.Client("inc-a"), armed: true}
		a.SetFault(func(kvsynctest.Request) kvsynctest.Fate {
			if a.armed {
				return kvsynctest.Fate{}
			}
			return kvsynctest.Fate{Err: kvsync.ErrUnavailable}
		})
		_, err = kvsync.NewClaim(a, "machine.x", "a").TakeOver(t.Context(), from)
		require.ErrorIs(t, err, kvsync.ErrUnknownOutcome)
	})
}

func TestForgottenMemberLeavesItsSuccessorsRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, _, ga, gb := twoGroups()
		lock(t, ga.Get("y"))
		a.SetFault(ofX(kvsynctest.Swap, kvsynctest.Fate{Delay: 100 * time.Millisecond}))
		forgotten, result := ga.Get("x"), make(chan error)
		go func() {
			_, err := forgotten.TryLock(t.Context())
			result <- err
		}()
		synctest.Wait()
		a.SetFault(nil)
		ga.Forget("x")
		lock(t, ga.Get("x"))

		require.Error(t, <-result)
		_, err := gb.Get("x").TryLock(t.Context())
		requireHeld(t, err, "a/daemon")
		require.True(t, ga.Get("x").Held())
	})
}

func TestGroupMemberWaitsUntilItsPredecessorIsUnlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, _, ga, _ := twoGroups()
		lock(t, ga.Get("y"))
		lock(t, ga.Get("x"))
		a.SetFault(ofX(kvsynctest.Delete, kvsynctest.Fate{Delay: 100 * time.Millisecond}))
		forgotten := make(chan struct{})
		go func() {
			defer close(forgotten)
			ga.Forget("x")
		}()
		synctest.Wait()

		_, err := ga.Get("x").TryLock(t.Context())
		requireHeld(t, err, "a/daemon")
		<-forgotten
		lock(t, ga.Get("x"))
	})
}

func TestGroupMemberWaitsForWorkThatDoesNotStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, _, ga, _ := twoGroups()
		lock(t, ga.Get("y"))
		ctx, stop := context.WithCancel(t.Context())
		go kvsync.RunElection(ctx, ga.Get("x"), func(context.Context) error {
			<-t.Context().Done()
			return nil
		}, nil)
		synctest.Wait()
		stop()
		time.Sleep(ttl/3 + eps)
		require.False(t, ga.Get("x").Held())

		_, err := ga.Get("x").TryLock(t.Context())
		requireHeld(t, err, "a/daemon")
		time.Sleep(ttl)
		lock(t, ga.Get("x"))
	})
}
