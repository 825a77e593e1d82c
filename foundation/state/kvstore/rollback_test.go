package kvstore_test

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// switchable is a server that can be replaced under a connection.
type switchable struct{ srv atomic.Pointer[server.Server] }

func (s *switchable) InProcessConn() (net.Conn, error) { return s.srv.Load().InProcessConn() }

// TestRecordsAreAcceptedAfterARebuildOfTheLocks brings a server up on an older copy of its data, under a
// process that has seen more of both buckets.
func TestRecordsAreAcceptedAfterARebuildOfTheLocks(t *testing.T) {
	dir, older, again := t.TempDir(), t.TempDir(), t.TempDir()
	start := func(dir string) *server.Server {
		return testkit.StartTestServer(t, &server.Options{ServerName: "s", DontListen: true, JetStream: true, StoreDir: dir})
	}
	var at switchable
	at.srv.Store(start(dir))
	conn := testkit.Connect(t, at.srv.Load(), nats.InProcessServer(&at))
	js := testkit.NewJetStream(t, conn)
	restart := func(dir string) {
		reconnects := conn.Stats().Reconnects
		testkit.StopServer(at.srv.Load())
		at.srv.Store(start(dir))
		testkit.Eventually(t, 10*time.Second, func() (bool, string) {
			return conn.IsConnected() && conn.Stats().Reconnects > reconnects, conn.Status().String()
		})
	}
	locks := kvstore.OpenSyncBucket(js)
	records := kvstore.Open(js, "records", kvstore.WithLocks(locks))
	alone := kvstore.Open(js, "records")
	put := func(b *kvstore.Bucket, value string) error {
		_, err := b.Put(t.Context(), "k", []byte(value))
		return err
	}
	_, err := locks.CompareAndSwap(t.Context(), "lock", []byte("v"), 0)
	require.NoError(t, err)
	require.NoError(t, put(records, "kept"))
	testkit.StopServer(at.srv.Load())
	testkit.CopyStore(t, older, dir)
	restart(dir)
	for range 3 {
		_, err = locks.CompareAndSwap(t.Context(), "lock", []byte("v"), 0)
		require.ErrorIs(t, err, kvsync.ErrRevisionMismatch)
		require.NoError(t, put(records, "lost"))
		require.NoError(t, put(alone, "lost"))
	}

	restart(older)
	for range 3 {
		require.ErrorIs(t, put(records, "refused"), kvsync.ErrStoreRegressed)
	}
	require.Contains(t, records.Refused(), "was already seen")
	_, err = kvstore.DeleteBucketIfExists(t.Context(), js, kvstore.SyncBucket)
	require.NoError(t, err)
	_, _, err = locks.Load(t.Context(), "lock")
	require.ErrorIs(t, err, kvsync.ErrStoreRegressed)
	require.ErrorIs(t, put(records, "refused"), kvsync.ErrStoreRegressed, "no locks are no word of the operator's")
	_, err = kvstore.RebuildSync(t.Context(), js, size(t, 1), 0)
	require.NoError(t, err)
	_, _, err = locks.Load(t.Context(), "lock")
	require.ErrorIs(t, err, kvsync.ErrNotFound)

	require.Empty(t, records.Refused())
	require.ErrorIs(t, put(records, "refused once more"), kvsync.ErrUnavailable, "nothing is repeated on another bucket")
	e, err := records.Get(t.Context(), "k")
	require.NoError(t, err)
	require.Equal(t, "kept", string(e.Value))
	require.NoError(t, put(records, "new"))
	require.ErrorIs(t, put(alone, "refused"), kvsync.ErrStoreRegressed)

	// The next time takes another rebuild.
	testkit.StopServer(at.srv.Load())
	testkit.CopyStore(t, again, older)
	restart(older)
	require.NoError(t, put(records, "lost"))
	restart(again)
	for range 3 {
		require.ErrorIs(t, put(records, "refused"), kvsync.ErrStoreRegressed)
	}
}
