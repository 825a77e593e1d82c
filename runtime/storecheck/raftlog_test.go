package storecheck

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestStreamsWithDamagedRaftLogs(t *testing.T) {
	c := testkit.StartTestCluster(t, 3)
	_, js := c.Connect(t, 0)
	config := jetstream.StreamConfig{Name: "s", Subjects: []string{"s"}, Replicas: 3}
	testkit.Must(js.CreateStream(t.Context(), config))(t)
	// A stop would compact the log, so the test reads a copy, which has the layout that a crash leaves.
	running := Store{Dir: filepath.Dir(c.Servers[c.StreamLeader("s")].StoreDir()), Clustered: true}
	store := Store{Dir: t.TempDir(), Clustered: true}
	var file string
	var log []byte
	// The server also compacts the log soon after an election, which drops its entries and begins another block.
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		for _, payload := range []string{"first", "second"} {
			testkit.Must(js.Publish(t.Context(), "s", []byte(payload)))(t)
		}
		for _, file = range testkit.Must(filepath.Glob(filepath.Join(running.groupsDir(), "S-*", "msgs", "*.blk")))(t) {
			log, _ = os.ReadFile(file) // a compaction may have deleted it
			_, rest, _ := bytes.Cut(log, []byte("first"))
			if bytes.Contains(rest, []byte("second")) {
				return true, ""
			}
		}
		return false, "no block has both entries"
	})
	group := filepath.Dir(filepath.Dir(file))
	copied := filepath.Join(store.groupsDir(), filepath.Base(group))
	require.NoError(t, os.MkdirAll(filepath.Join(copied, "msgs"), 0o700))
	labels := testkit.Must(os.ReadFile(filepath.Join(group, configFile)))(t)
	require.NoError(t, os.WriteFile(filepath.Join(copied, configFile), labels, 0o600))
	damagedWith := func(content []byte) []string {
		require.NoError(t, os.WriteFile(filepath.Join(copied, "msgs", filepath.Base(file)), content, 0o600))
		return testkit.Must(store.StreamsWithDamagedRaftLogs())(t)
	}

	assert.Empty(t, damagedWith(log))
	assert.Empty(t, damagedWith(log[:len(log)-3]), "an interrupted write")
	assert.Equal(t, []string{"s"}, damagedWith(bytes.ReplaceAll(log, []byte("first"), []byte("First"))))
}
