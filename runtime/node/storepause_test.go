package node

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// streamLeader returns the member that leads a new stream, and a function that waits until the others take its writes.
func streamLeader(t *testing.T) (leader *NATSServer, awaitSuccessor func()) {
	c := testkit.StartTestCluster(t, 3)
	_, js := c.Connect(t, 0)
	_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s", Subjects: []string{"s"}, Replicas: 3})
	require.NoError(t, err)
	_, err = js.Publish(t.Context(), "s", nil)
	require.NoError(t, err)
	srv := c.Servers[c.StreamLeader("s")]
	leader = &NATSServer{srv: srv, store: storecheck.Store{Dir: filepath.Dir(srv.StoreDir())}}
	return leader, func() {
		assert.False(t, srv.JetStreamIsStreamLeader("$G", "s"))
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			_, err := js.Publish(t.Context(), "s", nil)
			return err == nil, fmt.Sprint(err)
		})
	}
}

func TestYieldStreams(t *testing.T) {
	leader, awaitSuccessor := streamLeader(t)
	yielded, err := leader.YieldStreams()
	require.NoError(t, err)
	assert.Equal(t, 1, yielded)
	awaitSuccessor()
}

func TestPauseStore_FreesLeadershipImmediately(t *testing.T) {
	leader, awaitSuccessor := streamLeader(t)
	leader.PauseStore()
	awaitSuccessor()
	awaitClosed(t, leader)
}

func awaitClosed(t *testing.T, srv *NATSServer) {
	testkit.Eventually(t, time.Minute, func() (bool, string) { return !srv.IsClosingStore(), "still shutting down" })
}

func TestPauseStore_KeepsDataAndWaitsForResume(t *testing.T) {
	srv := startNATS(t, open(t, t.TempDir(), RoleNATS), "127.0.0.1:0")
	srv.endWatch()
	kv, err := connect(t, srv).JetStream().CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "b"})
	require.NoError(t, err)
	_, err = kv.Put(t.Context(), "k", []byte("v"))
	require.NoError(t, err)

	srv.PauseStore()
	awaitClosed(t, srv)
	assert.Equal(t, tooSlow, srv.look(t.Context(), ""))
	assert.False(t, srv.running().JetStreamEnabled())
	assert.Equal(t, tooSlow, srv.Stuck())
	assert.True(t, srv.Disk().StorePaused)

	srv.ResumeStore()
	assert.Equal(t, tooSlow, srv.Stuck(), "until the restart")
	assert.True(t, srv.Disk().StorePaused)
	paused, resuming := srv.PauseState()
	assert.False(t, paused)
	assert.True(t, resuming)
	assert.Empty(t, srv.look(t.Context(), tooSlow))
	assert.False(t, srv.Disk().StorePaused)
	testkit.Eventually(t, 20*time.Second, func() (bool, string) {
		entry, err := kv.Get(t.Context(), "k")
		return err == nil && string(entry.Value()) == "v", "the value cannot be read"
	})
}
