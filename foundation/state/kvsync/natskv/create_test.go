package natskv_test

import (
	"bytes"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/writecheck"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestCreate_RunningElectionResumesOnANewBucket(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		store, err := natskv.Create(t.Context(), js, "b", 1)
		require.NoError(t, err)
		lease := kvsync.NewLease(store, "k", "a", leaseTTL)
		defer lease.Close()
		first, err := lease.TryLock(t.Context())
		require.NoError(t, err)

		require.NoError(t, js.DeleteStream(t.Context(), natskv.StreamName("b")))
		<-lease.Lost()
		_, err = lease.TryLock(t.Context())
		require.ErrorIs(t, err, kvsync.ErrStoreRegressed)

		_, err = natskv.Create(t.Context(), js, "b", 1)
		require.NoError(t, err)
		next, err := lease.Lock(t.Context())
		require.NoError(t, err)
		assert.Greater(t, next.Generation, first.Generation)
	})
}

func TestCreate_ConcurrentCallersShareOneBucket(t *testing.T) {
	cluster := testkit.StartTestCluster(t, 3)
	var callers errgroup.Group
	for i := range 6 {
		_, js := cluster.Connect(t, i%3)
		callers.Go(func() error {
			store, err := natskv.Create(t.Context(), js, "b", 3)
			if err == nil {
				_, err = store.CompareAndSwap(t.Context(), string(rune('a'+i)), nil, 0)
			}
			return err
		})
	}
	require.NoError(t, callers.Wait())
	_, js := cluster.Connect(t, 0)
	stream, err := js.Stream(t.Context(), natskv.StreamName("b"))
	require.NoError(t, err)
	assert.EqualValues(t, 6, stream.CachedInfo().State.Msgs)
	assert.Equal(t, 3, stream.CachedInfo().Config.Replicas)
}

func testCreateFailsAfterRejection(t *testing.T, js jetstream.JetStream) {
	store := newStore(t, js, "rejected", 3)
	other, err := natskv.Open(t.Context(), js, "rejected")
	require.NoError(t, err)
	create := func(key string, allowedWrites int) error {
		ctx := writecheck.With(t.Context(), func(string) error {
			allowedWrites--
			if allowedWrites < 0 {
				return errors.New("no further write")
			}
			return nil
		})
		_, err := store.CompareAndSwap(ctx, key, nil, 0)
		return err
	}
	_, err = store.Delete(t.Context(), "cached")
	require.NoError(t, err)
	require.NoError(t, create("new", 1), "makes the store expect that unknown keys were never written")
	for _, key := range []string{"cached", "unknown"} {
		_, err = other.Delete(t.Context(), key)
		require.NoError(t, err)
		err = create(key, 0)
		require.ErrorIs(t, err, kvsync.ErrUnavailable, key)
		require.NotErrorIs(t, err, kvsync.ErrUnknownOutcome, key)
		require.ErrorIs(t, create(key, 1), kvsync.ErrUnknownOutcome, key)
	}
}

func TestCreate_PermanentErrors(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	_, err := js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "expiring", TTL: time.Minute})
	require.NoError(t, err)
	for _, c := range []struct {
		bucket   string
		replicas int
		want     string
	}{
		{"a.b", 1, "must contain only"},
		{"none", 0, "use 1 on a single server"},
		{"three", 3, "not supported in non-clustered mode"},
		{"expiring", 1, "max_age is 1m0s"},
	} {
		_, err := natskv.Create(t.Context(), js, c.bucket, c.replicas)
		assert.ErrorContains(t, err, c.want)
		assert.NotErrorIs(t, err, kvsync.ErrUnavailable, c.bucket)
	}
}

func TestOpener_Warnings(t *testing.T) {
	srv, _, js := testkit.StartTestJetStream(t)
	var log bytes.Buffer
	opener := natskv.Opener{Log: slog.New(slog.NewTextHandler(&log, nil)), SyncAlways: true}
	logged := func(_ *natskv.Store, err error) string {
		t.Helper()
		require.NoError(t, err)
		defer log.Reset()
		return log.String()
	}
	assert.Empty(t, logged(opener.Create(t.Context(), js, "safe", 1)))
	assert.Empty(t, logged(opener.Open(t.Context(), js, "safe")))
	assert.Contains(t, logged(opener.Create(t.Context(), js, "safe", 3)), "fewer replicas")

	_, err := js.CreateStream(t.Context(), natskv.StreamConfig("old", 1))
	require.NoError(t, err)
	assert.Contains(t, logged(opener.Open(t.Context(), js, "old")), "use natskv.Create")
	assert.Empty(t, logged(opener.Create(t.Context(), js, "old", 1)), "its replacement would start higher")

	buffered := testkit.NewJetStream(t, testkit.Connect(t, srv, nats.ReconnectBufSize(1<<20)))
	assert.Contains(t, logged(opener.Create(t.Context(), buffered, "safe", 1)), "reconnect buffer")
	opener.SyncAlways = false
	assert.Contains(t, logged(opener.Create(t.Context(), js, "safe", 1)), "sync_interval: always")
}
