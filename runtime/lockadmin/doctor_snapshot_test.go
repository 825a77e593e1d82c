package lockadmin

import (
	"bytes"
	"net"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// listingHook is a connection that calls a function before it requests the names of the streams, which is the first
// step of reading the fences.
type listingHook struct {
	net.Conn
	srv    *server.Server
	before func()
}

func (h *listingHook) InProcessConn() (_ net.Conn, err error) {
	h.Conn, err = h.srv.InProcessConn()
	return h, err
}

func (h *listingHook) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("STREAM.NAMES")) {
		h.before()
	}
	return h.Conn.Write(p)
}

func TestSnapshot_LeaseAcquiredBetweenReads(t *testing.T) {
	srv, _, js := testkit.StartTestJetStream(t)
	locks, records := kvstore.OpenSyncBucket(js), kvstore.Open(js, "records")
	acquire := func(key string) {
		generation, err := locks.CompareAndSwap(t.Context(), key, []byte(`{"holder":"n1"}`), 0)
		assert.NoError(t, err)
		_, err = records.Fence(t.Context(), key, kvsync.Token{Holder: "n1", Generation: generation})
		assert.NoError(t, err)
	}
	acquire("first")
	before, err := kvstore.HighestFence(t.Context(), js)
	require.NoError(t, err)
	hook := &listingHook{srv: srv, before: func() { acquire("second") }}
	conn, err := messaging.Connect(t.Context(), messaging.Options{Name: "n1/doctor", InProcess: hook})
	require.NoError(t, err)
	t.Cleanup(conn.Close)

	snap, err := NewLockAdmin(conn).snapshot(t.Context(), clustersize.Size{})
	require.NoError(t, err)
	require.NoError(t, snap.err)
	require.Greater(t, snap.highestFence, before, "the second lease was acquired during the snapshot")
	assert.Empty(t, snap.regressionFindings())
}
