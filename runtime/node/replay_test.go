package node

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestOpenReplayed_AppliesTheRaftLog(t *testing.T) {
	c := testkit.StartTestCluster(t, 3)
	_, js := c.Connect(t, 0)
	_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s", Subjects: []string{"s"}, Replicas: 3})
	require.NoError(t, err)
	publish := func(payload string) {
		_, err := js.Publish(t.Context(), "s", []byte(payload))
		require.NoError(t, err)
	}
	publish("first")
	leader := c.StreamLeader("s")
	follower := c.Servers[(leader+1)%3]
	var group string
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		details, err := streamDetails(follower)
		group = details["s"].RaftGroup
		return details["s"].State.LastSeq == 1, fmt.Sprint(details, err)
	})
	raft := lookupRaftNode(follower, group)
	require.NoError(t, raft.PauseApply())
	publish("second")
	publish("third")
	written, _, _ := lookupRaftNode(c.Servers[leader], group).Progress()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		logged, _, _ := raft.Progress()
		return logged >= written, fmt.Sprint(logged, " of ", written)
	})
	dir := follower.StoreDir()
	testkit.StopServer(follower)
	data := open(t, t.TempDir(), RoleNATS)
	testkit.CopyStore(t, data.Path("nats", "cluster", "jetstream"), dir)
	lastSequence := func(store *NATSServer) uint64 {
		defer store.Stop()
		details, err := streamDetails(store.running())
		require.NoError(t, err)
		return details["s"].State.LastSeq
	}
	log := slog.New(slog.DiscardHandler)

	member := ClusterOptions{Name: "test", Server: follower.Name()}
	replayed, result, err := OpenReplayed(t.Context(), data, member, t.TempDir(), time.Minute, log)
	require.NoError(t, err)
	assert.Zero(t, result)
	assert.EqualValues(t, 3, lastSequence(replayed))

	plain, err := OpenCopy(t.Context(), data, t.TempDir(), log)
	require.NoError(t, err)
	assert.EqualValues(t, 1, lastSequence(plain), "the node's own files lack the writes, and are unchanged")

	blocks := data.Path("nats", "cluster", "jetstream", "$SYS", "_js_", group, "msgs", "*.blk")
	for _, file := range testkit.Must(filepath.Glob(blocks))(t) {
		content := testkit.Must(os.ReadFile(file))(t)
		require.NoError(t, os.WriteFile(file, bytes.ReplaceAll(content, []byte("third"), []byte("Third")), 0o600))
	}
	replayed, result, err = OpenReplayed(t.Context(), data, member, t.TempDir(), time.Minute, log)
	require.NoError(t, err)
	assert.Equal(t, []string{"s"}, result.Incomplete, "although the stream is longer than in the node's own files")
	assert.EqualValues(t, 2, lastSequence(replayed))

	snapshots := data.Path("nats", "cluster", "jetstream", "$SYS", "_js_", metaGroup, "snapshots")
	require.NoError(t, os.WriteFile(filepath.Join(snapshots, "snap.1000.1000"), []byte("damaged"), 0o600))
	replayed, result, err = OpenReplayed(t.Context(), data, member, t.TempDir(), time.Minute, log)
	require.NoError(t, err)
	assert.Equal(t, []string{"s"}, result.Incomplete, "no log can be applied without the list of streams")
	assert.EqualValues(t, 1, lastSequence(replayed))
}
