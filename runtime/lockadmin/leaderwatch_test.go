package lockadmin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestLeaderWatch_LeaderlessFor(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		bucket := kvstore.OpenSyncBucket(connectInProcess(t, srv).JetStream())
		lease := kvsync.NewLease(bucket, "k", "n1/daemon", 20*time.Second)
		otherBucket := kvstore.OpenSyncBucket(connectInProcess(t, srv).JetStream())
		other := kvsync.NewLease(otherBucket, "k", "n2/daemon", 20*time.Second)
		w := NewLeaderWatch(bucket, []*kvsync.Lease{lease})
		ctx, cancel := context.WithCancel(t.Context())
		stopped := make(chan error, 1)
		go func() { stopped <- w.Run(ctx) }()

		time.Sleep(3 * time.Second)
		assert.Equal(t, 3*time.Second, w.leaderlessFor(lease), "never held")
		token, err := other.TryLock(t.Context())
		require.NoError(t, err)
		time.Sleep(time.Minute)
		assert.Zero(t, w.leaderlessFor(lease), "held by another process")
		other.Unlock(t.Context(), token)
		time.Sleep(5 * time.Second)
		assert.Equal(t, 5*time.Second, w.leaderlessFor(lease).Round(time.Millisecond))

		token, err = lease.TryLock(t.Context())
		require.NoError(t, err)
		assert.Zero(t, w.leaderlessFor(lease))
		lease.Unlock(t.Context(), token)
		synctest.Wait()

		// A record that nobody renews counts as held until it expires.
		_, err = bucket.CompareAndSwap(t.Context(), "k", []byte(`{"holder":"n3/daemon","ttl_ms":4000}`), 0)
		require.NoError(t, err)
		time.Sleep(10 * time.Second)
		assert.Equal(t, 6*time.Second, w.leaderlessFor(lease).Round(time.Millisecond))
		entry, err := bucket.Get(t.Context(), "k")
		require.NoError(t, err)
		_, err = bucket.CompareAndSwap(t.Context(), "k", []byte(`{"holder":"n3/daemon"}`), entry.Rev)
		require.NoError(t, err)
		time.Sleep(time.Minute)
		assert.Zero(t, w.leaderlessFor(lease), "a claim does not expire")
		cancel()
		<-stopped
	})
}
