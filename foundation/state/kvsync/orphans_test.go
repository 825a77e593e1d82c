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

// A member's record that nobody holds does not lapse while the session that it names is renewed for other
// members. These are the ways in which there comes to be one.

// ofX is a fault of the requests of one kind for member x.
func ofX(k kvsynctest.Kind, fate kvsynctest.Fate) func(kvsynctest.Request) kvsynctest.Fate {
	return func(r kvsynctest.Request) kvsynctest.Fate {
		if r.Kind == k && strings.HasSuffix(r.Key, ".x") {
			return fate
		}
		return kvsynctest.Fate{}
	}
}

func TestGroupDeletesWhatAnUnlockCouldNot(t *testing.T) {
	for name, give := range map[string]func(*testing.T, *kvsync.Lease, kvsync.Token){
		"unlocked": func(t *testing.T, l *kvsync.Lease, tok kvsync.Token) { l.Unlock(t.Context(), tok) },
		"transferred": func(t *testing.T, l *kvsync.Lease, tok kvsync.Token) {
			require.Error(t, l.Transfer(t.Context(), tok, "c/daemon"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, a, _, ga, gb := twoGroups()
				lock(t, ga.Get("y"))
				tok := lock(t, ga.Get("x"))
				a.SetFault(func(r kvsynctest.Request) kvsynctest.Fate {
					return kvsynctest.Fate{Lost: r.Kind != kvsynctest.Watch && strings.HasSuffix(r.Key, ".x")}
				})
				give(t, ga.Get("x"), tok)
				time.Sleep(2 * ttl)
				_, err := gb.Get("x").TryLock(t.Context())
				requireHeld(t, err, "a/daemon")
				a.SetFault(nil)
				time.Sleep(renew + time.Second + eps)
				lock(t, gb.Get("x"))
				require.True(t, ga.Get("y").Held())
			})
		})
	}
}

func TestGroupForgottenMemberIsDeletedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, _, ga, gb := twoGroups()
		lock(t, ga.Get("y"))
		lock(t, ga.Get("x"))
		a.SetFault(ofX(kvsynctest.Delete, kvsynctest.Fate{Err: kvsync.ErrUnavailable}))
		ga.Forget("x")
		a.SetFault(nil)
		time.Sleep(renew + eps)
		lock(t, gb.Get("x"))
	})
}

func TestGroupDeletesAGhostThatLandsLate(t *testing.T) {
	for name, watched := range map[string]bool{"pushed": true, "found when the watch is back": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				srv, a, _, ga, gb := twoGroups()
				lock(t, ga.Get("y"))
				a.SetFault(func(r kvsynctest.Request) kvsynctest.Fate {
					switch {
					case !strings.HasSuffix(r.Key, ".x"):
						return kvsynctest.Fate{}
					case r.Kind == kvsynctest.Swap:
						return kvsynctest.Fate{Late: ttl}
					}
					return kvsynctest.Fate{Err: kvsync.ErrUnavailable}
				})
				_, err := ga.Get("x").TryLock(t.Context())
				require.ErrorIs(t, err, kvsync.ErrUnknownOutcome)
				a.SetFault(nil)
				if !watched {
					time.Sleep(ttl - time.Millisecond)
					srv.BreakWatches()
				}
				time.Sleep(ttl + renew + time.Second)
				lock(t, gb.Get("x"))
				require.True(t, ga.Get("y").Held())
			})
		})
	}
}

func TestGroupMemberAdoptsItsOrphan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, _, ga, _ := twoGroups()
		lock(t, ga.Get("y"))
		tok := lock(t, ga.Get("x"))
		a.SetFault(ofX(kvsynctest.Delete, kvsynctest.Fate{Err: kvsync.ErrUnavailable}))
		ga.Get("x").Unlock(t.Context(), tok)
		a.SetFault(nil)
		lock(t, ga.Get("x"))
		time.Sleep(10 * ttl)
		require.True(t, ga.Get("x").Held(), "and nothing deletes it any more")
	})
}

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
