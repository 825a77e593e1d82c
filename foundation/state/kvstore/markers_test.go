package kvstore_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// messages is how many messages a bucket has, markers among them.
func messages(t *testing.T, js jetstream.JetStream, bucket string) int {
	t.Helper()
	stream, err := js.Stream(t.Context(), kvstore.BucketStream(bucket))
	require.NoError(t, err)
	return int(stream.CachedInfo().State.Msgs)
}

func listed(t *testing.T, b *kvstore.Bucket, prefix string) (keys []string) {
	t.Helper()
	for e, err := range b.List(t.Context(), prefix) {
		require.NoError(t, err)
		keys = append(keys, e.Key)
	}
	return keys
}

// expiring opens a bucket that a version made whose delete markers expired.
func expiring(t *testing.T, js jetstream.JetStream) *kvstore.Bucket {
	cfg := natskv.StreamConfig("things", 1)
	cfg.AllowMsgTTL = true
	_, err := js.CreateStream(t.Context(), cfg)
	require.NoError(t, err)
	return kvstore.Open(js, "things")
}

// Nobody takes such a key for lost or for there: not who had seen it, or listed it, nor who writes it again.
func TestKeysWhoseMarkersHaveExpired(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		b := expiring(t, js)
		other := kvstore.Open(testkit.NewJetStream(t, testkit.Connect(t, srv)), "things")
		const ways = 5
		require.Empty(t, listed(t, b, ""))
		var err error
		revs := make([]uint64, ways)
		for i := range ways {
			revs[i], err = b.Create(t.Context(), fmt.Sprint("a.", i), []byte("1"))
			require.NoError(t, err)
		}
		_, err = b.Create(t.Context(), "a.stays", nil)
		require.NoError(t, err)
		require.Len(t, listed(t, other, "a."), ways+1)
		fence, err := b.Fence(t.Context(), "lease", kvsync.Token{Holder: "n1", Generation: 1})
		require.NoError(t, err)

		require.NoError(t, b.Delete(t.Context(), "a.0"))
		require.NoError(t, b.DeleteAt(t.Context(), "a.1", revs[1]))
		_, err = b.Batch(t.Context(), []kvstore.Write{{Key: "a.2", Delete: true}, {Key: "a.other"}})
		require.NoError(t, err)
		require.NoError(t, fence.DeleteAt(t.Context(), "a.3", revs[3]))
		require.NoError(t, fence.Delete(t.Context(), "a.4"))
		for i := range ways {
			testkit.DeleteWithTTL(t, js, "things", fmt.Sprint("a.", i), natskv.MarkerLife)
		}
		before := messages(t, js, "things")
		time.Sleep(natskv.MarkerLife + time.Minute)
		require.Equal(t, before-ways, messages(t, js, "things"))

		require.Equal(t, []string{"a.other", "a.stays"}, listed(t, other, "a."))
		m := kvstore.NewMirror(other, func(kvstore.Entry) (int, bool) { return 0, true }, nil, slog.New(slog.DiscardHandler))
		go func() { _ = m.Run(t.Context()) }()
		require.NoError(t, m.CaughtUp(t.Context()), "though the last write has gone")
		for i, reader := range []*kvstore.Bucket{b, other} {
			key := fmt.Sprint("a.", i)
			_, err = reader.Get(t.Context(), key)
			require.ErrorIs(t, err, kvstore.ErrNotFound)
			_, err = reader.Update(t.Context(), key, nil, revs[i])
			require.ErrorIs(t, err, kvstore.ErrConflict)
			rev, err := reader.Create(t.Context(), key, nil)
			require.NoError(t, err)
			require.Greater(t, rev, revs[ways-1])
		}
		_, err = fence.Update(t.Context(), "a.4", nil, 0) // expects the marker that it remembers
		require.NoError(t, err)
		_, err = b.Batch(t.Context(), []kvstore.Write{{Key: "a.2", Expect: new(uint64)}})
		require.NoError(t, err)
	})
}

func TestADeletedKeyStaysDeletedAfterACrash(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		b := expiring(t, js)
		put := func(key string) {
			_, err := b.Put(t.Context(), key, []byte("1"))
			require.NoError(t, err)
		}
		put("first")
		put("deleted")
		require.NoError(t, b.Delete(t.Context(), "deleted"))
		time.Sleep(2 * natskv.MarkerLife)
		put("last") // the server's index is now outdated, so it recovers from the messages
		crashed := t.TempDir()
		testkit.CopyStore(t, filepath.Join(crashed, server.JetStreamStoreDir), srv.StoreDir())

		srv = testkit.StartTestServer(t, &server.Options{DontListen: true, JetStream: true, StoreDir: crashed})
		b = kvstore.Open(testkit.NewJetStream(t, testkit.Connect(t, srv)), "things")
		require.Equal(t, []string{"first", "last"}, listed(t, b, ""))
	})
}

// The marker of a lock keeps away who wanted it when it was free, however late.
func TestMarkersOfLocksStay(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		for _, bucket := range []string{kvstore.SyncBucket, "spinifex-network"} {
			b := kvstore.Open(js, bucket)
			_, err := b.Create(t.Context(), "k", nil)
			require.NoError(t, err)
			require.NoError(t, b.Delete(t.Context(), "k"))
			before := messages(t, js, bucket)
			time.Sleep(2 * natskv.MarkerLife)
			require.Equal(t, before, messages(t, js, bucket))
		}
	})
}

// A key that was deleted while a mirror was away for long is told, though nothing is left of it.
func TestAMirrorTellsWhatHasGone(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, conn, js := testkit.StartTestJetStream(t)
		b := kvstore.Open(js, "things")
		_, err := b.Put(t.Context(), "gone", nil)
		require.NoError(t, err)
		told := make(chan string, 10)
		m := mirrored(t, b, func(key string) { told <- key })
		require.Equal(t, "gone", <-told)
		require.NoError(t, m.CaughtUp(t.Context()))

		writer := testkit.NewJetStream(t, testkit.Connect(t, srv))
		require.NoError(t, conn.ForceReconnect())
		// As if its marker had come and gone.
		require.NoError(t, writer.DeleteStream(t.Context(), kvstore.BucketStream("things")))
		again := natskv.StreamConfig("things", 1)
		again.FirstSeq = uint64(time.Now().Add(time.Hour).UnixMicro())
		_, err = writer.CreateStream(t.Context(), again)
		require.NoError(t, err)
		require.Equal(t, "gone", <-told)
	})
}
