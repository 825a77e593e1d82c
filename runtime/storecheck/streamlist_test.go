package storecheck

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// stoppedMember returns the store of a stopped server, whose snapshot of the list of streams has "s".
func stoppedMember(t *testing.T) Store {
	c := testkit.StartTestCluster(t, 3)
	_, js := c.Connect(t, 0)
	testkit.Must(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s", Replicas: 3}))(t)
	srv := c.Servers[c.StreamLeader("s")]
	dir := srv.StoreDir()
	testkit.StopServer(srv)
	store := Store{Dir: t.TempDir(), Clustered: true}
	testkit.CopyStore(t, filepath.Join(store.Dir, "jetstream"), dir)
	return store
}

func TestStreamList_DamagedSnapshot(t *testing.T) {
	store := stoppedMember(t)
	dir := filepath.Join(store.groupsDir(), StreamList)
	name, last, err := latestSnapshot(filepath.Join(dir, "snapshots"))
	require.NoError(t, err)
	require.NotEmpty(t, name)
	file := filepath.Join(dir, "snapshots", name)
	whole := testkit.Must(os.ReadFile(file))(t)
	verify := func(content []byte) []Report {
		require.NoError(t, os.WriteFile(file, content, 0o600))
		reports, _, err := store.VerifyWithRaftLogs(t.Context())
		require.NoError(t, err)
		return reports
	}
	inspect := func() Copy { return testkit.Must(store.Inspect(t.Context(), StreamList))(t) }

	for _, ignored := range []string{"snap.0.1", "snap.1000.1000.tmp"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "snapshots", ignored), []byte("partial"), 0o600))
	}
	assert.Empty(t, verify(whole))
	assert.Equal(t, CopyIntact, inspect().Condition)
	assert.GreaterOrEqual(t, inspect().LastSeq, last.index)
	assert.GreaterOrEqual(t, inspect().Term, last.term)
	assert.Less(t, inspect().Term, uint64(1000))

	flipped := slices.Clone(whole)
	flipped[len(flipped)/2] ^= 1
	var reports []Report
	for _, content := range [][]byte{nil, whole[:len(whole)-1], flipped} {
		reports = verify(content)
		require.Len(t, reports, 1)
		assert.Equal(t, StreamList, reports[0].Stream)
		assert.False(t, reports[0].lastEntry.before(last))
		assert.Equal(t, CopyDamaged, inspect().Condition)
		assert.Equal(t, []string{StreamList}, testkit.Must(store.StreamsWithDamagedRaftLogs())(t))
	}

	require.NoError(t, store.MoveAside(reports[0]))
	aside := testkit.Must(store.Reports())(t)
	require.Len(t, aside, 1)
	assert.Equal(t, Rebuilding, aside[0].State)
	assert.FileExists(t, filepath.Join(aside[0].Path, StreamList+"-snapshots", name))
	assert.NoDirExists(t, filepath.Join(dir, "msgs"))
	assert.FileExists(t, filepath.Join(dir, "tav.idx"), "the term and the vote stay")
	assert.DirExists(t, store.streamDir("s"))
	assert.Equal(t, CopyDamaged, inspect().Condition)
	assert.Equal(t, []string{StreamList}, testkit.Must(store.StreamsWithDamagedRaftLogs())(t))
	assert.NoError(t, store.CheckComplete(t.Context()), "a backup can still read the streams")
	require.NoError(t, store.FinishRebuild(aside[0]))
	assert.Equal(t, CopyEmpty, inspect().Condition, "an empty list cannot replace another")
}

func TestStreamList_DamagedEntries(t *testing.T) {
	store := Store{Dir: t.TempDir(), Clustered: true}
	dir := filepath.Join(store.groupsDir(), StreamList, "msgs")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	b := parseBlock(StreamList, 1, nil)
	const term = 7
	entries := &logRewriter{placeholder: string(binary.LittleEndian.AppendUint64([]byte("leaderID"), term))}
	first := entries.fill(b, nil, 1, 1)
	both := slices.Concat(first, entries.fill(b, nil, 2, 2))
	lastEntryWithFlipAt := func(offset int) position {
		content := slices.Clone(both)
		content[offset] ^= 1
		require.NoError(t, os.WriteFile(filepath.Join(dir, "1.blk"), content, 0o600))
		reports, _, err := store.VerifyWithRaftLogs(t.Context())
		require.NoError(t, err)
		require.Len(t, reports, 1)
		return reports[0].lastEntry
	}
	assert.Equal(t, position{term, 2}, lastEntryWithFlipAt(len(first)-1))
	assert.Equal(t, unknownEnd, lastEntryWithFlipAt(len(both)-1))
}

func TestStreamList_FormingUntilASnapshotHasTheRestores(t *testing.T) {
	store := Store{Dir: t.TempDir(), Clustered: true}
	dir := filepath.Join(store.groupsDir(), StreamList)
	for _, part := range []string{"msgs", "snapshots"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, part), 0o700))
	}
	entries := (&logRewriter{placeholder: `{"restore_state":{}}`}).fill(parseBlock(StreamList, 1, nil), nil, 2, 1)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "msgs", "1.blk"), entries, 0o600))
	assert.Equal(t, CopyForming, testkit.Must(store.Inspect(t.Context(), StreamList))(t).Condition)
	for index, want := range []bool{true, false} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "snapshots", fmt.Sprint("snap.1.", index+1)), nil, 0o600))
		assert.Equal(t, want, testkit.Must(store.listHasRestores())(t))
	}
}

func TestStreamList_Replaceable(t *testing.T) {
	current := Copy{Condition: CopyIntact, Term: 2, LastSeq: 5}
	behind := Copy{Condition: CopyIntact, Term: 2, LastSeq: 4}
	deposed := Copy{Condition: CopyIntact, Term: 1, LastSeq: 9}
	damaged := Copy{Condition: CopyDamaged}
	down := Copy{Condition: CopyUnreachable}
	empty := Copy{Condition: CopyEmpty}
	for _, c := range []struct {
		others Copies
		want   bool
	}{
		{nil, false},
		{Copies{behind}, true},
		{Copies{behind, behind}, true},
		{Copies{behind, {Condition: CopyUnchecked}}, true},
		{Copies{current, damaged}, true},
		{Copies{current, down}, false},
		{Copies{current, {Condition: CopyForming}}, false},
		{Copies{deposed, damaged}, false},
		{Copies{behind, damaged}, false},
		{Copies{behind, empty}, false},
		{Copies{empty, empty}, false},
		{Copies{behind, behind, down, down}, false},
		{Copies{behind, behind, behind, down}, true},
	} {
		got := Store{}.Replaceable(Report{Stream: StreamList, lastEntry: position{2, 5}}, c.others)
		assert.Equal(t, c.want, got, fmt.Sprint([]Copy(c.others)))
	}
}
