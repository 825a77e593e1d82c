package shim

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/container"
)

func newTestSet(t *testing.T, ids ...string) *Set {
	set, err := NewSet(t.TempDir())
	require.NoError(t, err)
	for _, id := range ids {
		require.NoError(t, set.AddUnsynced(container.Spec{ID: id}))
	}
	return set
}

func entriesOf(t *testing.T, set *Set) (names []string) {
	entries, err := os.ReadDir(set.dir)
	require.NoError(t, err)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func TestAdd_WholeOrNotAtAll(t *testing.T) {
	set := newTestSet(t, "a")
	assert.ErrorIs(t, set.Add(container.Spec{ID: "a", User: "other"}), container.ErrExists)
	spec, err := set.Spec("a")
	require.NoError(t, err)
	assert.Empty(t, spec.User)

	failure := errors.New("no space")
	assert.ErrorIs(t, set.AddWith(container.Spec{ID: "b"}, func(string) error { return failure }), failure)
	assert.Equal(t, []string{"a"}, entriesOf(t, set))
}

func TestSet_RejectsInvalidIDs(t *testing.T) {
	set := newTestSet(t, "a")
	for _, id := range []string{"", ".", "../x", "a/../a", "_a"} {
		assert.ErrorContains(t, set.Add(container.Spec{ID: id}), "container id", id)
		assert.ErrorContains(t, set.Delete(id, func() error { return nil }), "container id", id)
		_, err := set.Look(id)
		assert.ErrorContains(t, err, "container id", id)
	}
	assert.Equal(t, []string{"a"}, entriesOf(t, set))
}

func TestDelete_KeepsTheContainerIfCleaningFails(t *testing.T) {
	set := newTestSet(t, "a")
	failure := errors.New("still mounted")
	assert.ErrorIs(t, set.Delete("a", func() error { return failure }), failure)
	assert.Equal(t, []string{"a"}, entriesOf(t, set))
	assert.NoError(t, set.Delete("a", func() error { return nil }))
	assert.Empty(t, entriesOf(t, set))
}

func TestSet_RecoversFromACrash(t *testing.T) {
	set := newTestSet(t, "adding", "deleting", "torn", "whole")
	require.NoError(t, os.Rename(set.Dir("adding"), set.Dir("_adding")))
	require.NoError(t, os.Rename(set.Dir("deleting"), set.Dir("__deleting")))
	require.NoError(t, os.Truncate(filepath.Join(set.Dir("torn"), "spec.json"), 0))

	require.NoError(t, set.DropTorn())
	listed, err := set.List(t.Context())
	require.NoError(t, err)
	assert.Equal(t, []container.Status{{ID: "whole", State: container.Created}}, listed)
	require.NoError(t, set.Add(container.Spec{ID: "adding"}))
	require.NoError(t, set.Delete("deleting", nil))
	assert.Equal(t, []string{"adding", "whole"}, entriesOf(t, set))
}

func TestLook_AfterARestartOfTheHost(t *testing.T) {
	for _, status := range []string{`{"pid":12345,"boot":"earlier"}`, "", "\x00\x00\x00", `{"pid":1`} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "status.json"), []byte(status), 0o600))
		got, err := Look(dir)
		require.NoError(t, err, "%q", status)
		assert.Equal(t, container.Exited, got.State, "%q", status)
		assert.Equal(t, "the host was restarted", got.Exit.Lost, "%q", status)
	}
}

func TestWriteReserved_NeedsNoNewSpace(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, reserveExit(dir))
	reserved, err := os.Stat(filepath.Join(dir, "exit.reserve"))
	require.NoError(t, err)
	exit := container.Exit{Code: 255, OOM: true, Expired: true, Lost: "the container's shim process was killed"}
	require.NoError(t, writeReserved(dir, exit))

	written, err := os.Stat(filepath.Join(dir, "exit.json"))
	require.NoError(t, err)
	assert.True(t, os.SameFile(reserved, written))
	assert.Equal(t, reserved.Size(), written.Size())
	got, err := Look(dir)
	require.NoError(t, err)
	assert.Equal(t, exit, got.Exit)
}
