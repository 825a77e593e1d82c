package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

// TestAnInterruptedRestoreIsNotServed ends a restore after three streams.
func TestAnInterruptedRestoreIsNotServed(t *testing.T) {
	old := cloud.Start(t, cloud.Options{Binary: binary})
	createZone(t, old, "kept.test", "192.0.2.1")
	file := filepath.Join(t.TempDir(), "cloud.backup")
	r := old.Spinifex("backup", file)
	require.Equal(t, 0, r.Status, r.Stderr)

	fresh := cloud.New(t, cloud.Options{Binary: binary, SealingKey: filepath.Join(old.Dir, "keys", "sealing.key")})
	r = fresh.SpinifexWith([]string{"SPINIFEX_FAULT=backup.restored=exit:after=3"}, "restore", file)
	require.Equal(t, 86, r.Status, r.Stderr)
	fresh.Start()
	ended(t, fresh, "run spinifex restore again with the same file")
	r = fresh.Spinifex("cluster", "init", "--nodes", "3", "--advertise", "127.0.0.1")
	assert.Contains(t, r.Stderr, "a restore of this cloud was interrupted")

	require.NoError(t, os.WriteFile(file+".bad", []byte("something else, and long enough"), 0o600))
	assert.Equal(t, 1, fresh.Spinifex("restore", file+".bad").Status)
	r = fresh.Spinifex("restore", file)
	require.Equal(t, 0, r.Status, r.Stderr)
	fresh.Start()
	fresh.WaitReady()
	answers(t, fresh, "www.kept.test", "192.0.2.1")
}

// TestOneNodeOfThreeHasEverything loses two nodes for good, and the third one's process without warning: what is left can
// serve nothing, and is the whole cloud.
func TestOneNodeOfThreeHasEverything(t *testing.T) {
	nodes := cloud.Form(t, cloud.Options{Binary: binary}, 3)
	well(t, nodes[0]) // all copies are whole
	createZone(t, nodes[0], "kept.test", "192.0.2.1")
	answers(t, nodes[2], "www.kept.test", "192.0.2.1")
	file := filepath.Join(t.TempDir(), "cloud.backup")
	r := nodes[2].Spinifex("backup", "--stopped", file)
	assert.Contains(t, r.Stderr, "this node is running: stop it")
	for _, n := range nodes {
		n.Kill()
	}
	require.NoError(t, os.RemoveAll(nodes[0].Dir))
	require.NoError(t, os.RemoveAll(nodes[1].Dir))
	r = nodes[2].Spinifex("backup", "--stopped", file)
	require.Equal(t, 0, r.Status, r.Stderr)
	beside, err := os.ReadDir(filepath.Dir(file))
	require.NoError(t, err)
	assert.Len(t, beside, 1, "the copy that was opened is gone")

	// What is left must not begin a cloud of its own when it forgets whose it is.
	require.NoError(t, os.Remove(filepath.Join(nodes[2].Dir, "cluster", "state.json")))
	nodes[2].Start()
	ended(t, nodes[2], "the directory belongs to a cluster member")

	fresh := cloud.New(t, cloud.Options{Binary: binary, SealingKey: filepath.Join(nodes[2].Dir, "keys", "sealing.key")})
	r = fresh.Spinifex("backup", "--stopped", file+".2")
	assert.Contains(t, r.Stderr, "no cloud has run in")
	r = fresh.Spinifex("restore", file)
	require.Equal(t, 0, r.Status, r.Stderr)
	fresh.Start()
	fresh.WaitReady()
	answers(t, fresh, "www.kept.test", "192.0.2.1")
}
