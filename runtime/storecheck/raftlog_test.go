package storecheck

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestRaftLog_DamageMakesTheCopyDamaged(t *testing.T) {
	c := testkit.StartTestCluster(t, 3)
	_, js := c.Connect(t, 0)
	config := jetstream.StreamConfig{Name: "s", Subjects: []string{"s"}, Replicas: 3}
	testkit.Must(js.CreateStream(t.Context(), config))(t)
	// A stop would compact the log, so the test reads a copy, which has the layout that a crash leaves.
	running := Store{Dir: filepath.Dir(c.Servers[0].StoreDir()), Clustered: true}
	store := Store{Dir: t.TempDir(), Clustered: true}
	var file string
	var log []byte
	// The server also compacts the log soon after an election, which drops its entries and begins another block.
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		for _, payload := range []string{"first", "second"} {
			if _, err := js.Publish(t.Context(), "s", []byte(payload)); err != nil {
				return false, err.Error()
			}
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
	require.NoError(t, os.MkdirAll(store.blocksDir("s"), 0o700))
	verify := func(content []byte) []Report {
		require.NoError(t, os.WriteFile(filepath.Join(copied, "msgs", filepath.Base(file)), content, 0o600))
		reports, _, err := store.VerifyWithRaftLogs(t.Context())
		require.NoError(t, err)
		return reports
	}
	condition := func() Condition { return testkit.Must(store.Inspect(t.Context(), "s"))(t).Condition }
	index := testkit.Must(strconv.Atoi(strings.TrimSuffix(filepath.Base(file), ".blk")))(t)
	b := parseBlock(filepath.Base(group), index, log)
	whole := b.withoutBadSpans() // the server may have been writing
	assert.Equal(t, b.lastSeq, b.lastEntry().index)
	assert.InDelta(t, 50, b.lastEntry().term, 49, "the term of an early election")
	unwritten := make([]byte, 2*sectorSize)
	tombstone := (&logRewriter{previous: tombstoneFlag}).fill(b, nil, 1|tombstoneFlag, 1)

	for name, content := range map[string][]byte{
		"whole":                  whole,
		"interrupted write":      whole[:len(whole)-3],
		"interrupted compaction": slices.Concat(whole, unwritten, tombstone),
	} {
		assert.Empty(t, verify(content), name)
		assert.Equal(t, CopyIntact, condition(), name)
	}
	for name, content := range map[string][]byte{
		"flipped bit":          bytes.ReplaceAll(whole, []byte("first"), []byte("First")),
		"zeros before entries": slices.Concat(unwritten, whole),
	} {
		reports := verify(content)
		require.Len(t, reports, 1, name)
		assert.Equal(t, Damaged, reports[0].State, name)
		assert.True(t, reports[0].InRaftLog, name)
		assert.Equal(t, CopyDamaged, condition(), name)
		assert.Equal(t, []string{"s"}, testkit.Must(store.StreamsWithDamagedRaftLogs())(t), name)
		assert.NoError(t, store.CheckComplete(t.Context()), "a backup can still read the blocks")
	}
}
