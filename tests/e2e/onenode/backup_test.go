package onenode

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

// TestABackupIsRestoredIntoANewNode restores while the old node still runs: its clients find everything at the
// new one, with the keys that they have, and its leases are below those of the new one.
func TestABackupIsRestoredIntoANewNode(t *testing.T) {
	t.Parallel()
	old := start(t)
	makeZone(t, old)
	file := filepath.Join(t.TempDir(), "cloud.backup")
	r := old.Spinifex("backup", file)
	require.Equal(t, 0, r.Status, r.Stderr)
	assert.Contains(t, r.Stderr, "KV_spinifex-route53")
	info, err := os.Stat(file)
	require.NoError(t, err)
	assert.Equal(t, os.FileMode(0o600), info.Mode().Perm())
	refused := func(n *cloud.Node, why string, args ...string) {
		t.Helper()
		r := n.Spinifex(args...)
		assert.Equal(t, 1, r.Status, r.Stdout)
		assert.Contains(t, r.Stderr, why)
	}
	refused(old, "already exists", "backup", file)
	refused(old, "this node is running: restore needs a new data directory", "restore", file)

	fresh := cloud.New(t, cloud.Options{Binary: binary, Name: "n2"})
	refused(fresh, "copy the original cloud's sealing key", "restore", file)
	keys := filepath.Join(fresh.Dir, "keys")
	require.NoError(t, os.MkdirAll(keys, 0o700))
	key, err := os.ReadFile(filepath.Join(old.Dir, "keys", "sealing.key"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(keys, "sealing.key"), key, 0o600))
	content, err := os.ReadFile(file)
	require.NoError(t, err)
	bad := filepath.Join(t.TempDir(), "bad.backup")
	// The last byte is always part of a checksum. Another could be a frame's length, which has its own message.
	flipped := slices.Clone(content)
	flipped[len(flipped)-1] ^= 1
	for why, text := range map[string][]byte{
		"not a backup":      []byte("something else, and long enough"),
		"it is truncated":   content[:len(content)/2],
		"checksum mismatch": flipped,
	} {
		require.NoError(t, os.WriteFile(bad, text, 0o600))
		refused(fresh, why, "restore", bad)
	}

	before := lease(t, old, "route53.realize").Generation
	r = fresh.Spinifex("restore", file)
	require.Equal(t, 0, r.Status, r.Stderr)
	refused(fresh, "the cloud is not empty", "restore", file)
	fresh.Start()
	fresh.WaitReady()
	assertServed(t, fresh)
	assert.Greater(t, lease(t, fresh, "route53.realize").Generation, before)
	mine := fresh.AWSWith([]string{"AWS_SHARED_CREDENTIALS_FILE=" + filepath.Join(old.Dir, "aws", "credentials")}, "sts", "get-caller-identity")
	assert.Equal(t, 0, mine.Status, mine.Stderr)
}
