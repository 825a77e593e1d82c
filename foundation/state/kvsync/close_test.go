package kvsync_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/kvsynctest"
)

func TestLeaseClose_FreesTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := kvsynctest.NewServer().Client("p")
		first := kvsync.NewLease(store, "k", "a", ttl)
		_, err := first.TryLock(t.Context())
		require.NoError(t, err)
		waiter := make(chan error)
		go func() {
			_, err := first.Lock(t.Context())
			waiter <- err
		}()
		synctest.Wait()
		first.Close()
		require.ErrorIs(t, <-waiter, kvsync.ErrLost)

		second := kvsync.NewLease(store, "k", "b", ttl)
		defer second.Close()
		_, err = second.TryLock(t.Context())
		require.NoError(t, err)
		first.Close()
		require.True(t, second.Held())
		require.Panics(t, func() { kvsync.NewLease(store, "k", "c", ttl) }, "a second Close unregisters nothing")
	})
}

func TestLeaseClose_GroupMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		group := kvsync.NewLeaseGroup(kvsynctest.NewServer().Client("p"), "g.", "a", ttl)
		first := group.Get("k")
		_, err := first.TryLock(t.Context())
		require.NoError(t, err)
		first.Close()

		second := group.Get("k")
		defer second.Close()
		_, err = second.TryLock(t.Context())
		require.NoError(t, err)
		first.Close()
		require.Same(t, second, group.Get("k"))
	})
}

func TestClaimClose_KeepsTheClaimInTheStore(t *testing.T) {
	store := kvsynctest.NewServer().Client("p")
	group := kvsync.NewClaimGroup(store, "g.", "a")
	for name, open := range map[string]func() *kvsync.Claim{
		"standalone": func() *kvsync.Claim { return kvsync.NewClaim(store, "k", "a") },
		"member":     func() *kvsync.Claim { return group.Get("k") },
	} {
		t.Run(name, func(t *testing.T) {
			first := open()
			tok, err := first.TryLock(t.Context())
			require.NoError(t, err)
			first.Close()
			_, err = first.TryLock(t.Context())
			require.ErrorIs(t, err, kvsync.ErrLost)
			_, err = first.TakeOver(t.Context(), tok)
			require.ErrorIs(t, err, kvsync.ErrLost)

			adopted, err := open().TryLock(t.Context())
			require.NoError(t, err)
			require.Equal(t, tok, adopted)
			require.ErrorIs(t, first.Unlock(t.Context(), tok), kvsync.ErrLost)
			_, held, err := first.Holder(t.Context())
			require.NoError(t, err)
			require.True(t, held)
		})
	}
}

func TestClaimGroupFor_HoldersExcludeEachOther(t *testing.T) {
	group := kvsync.NewClaimGroup(kvsynctest.NewServer().Client("p"), "disks.", "node")
	tok, err := group.For("7", "node/a").TryLock(t.Context())
	require.NoError(t, err)
	_, err = group.For("7", "node/b").TryLock(t.Context())
	require.Equal(t, &kvsync.HeldError{Key: "disks.7", Current: tok}, err)
	require.NoError(t, group.For("7", "node/a").Unlock(t.Context(), tok))
	_, err = group.For("7", "node/b").TryLock(t.Context())
	require.NoError(t, err)
}
