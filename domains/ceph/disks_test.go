package ceph

import (
	"os"
	"path/filepath"
	"testing"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestReleaseDisk_DeletesOnlyItsOwnFile(t *testing.T) {
	id := uuid.New().String()
	for content, deleted := range map[string]bool{
		labelPrefix + id + "\n":                  true,
		"\x00\x00":                               true, // allocated, but not formatted
		labelPrefix + uuid.New().String() + "\n": false,
		"precious":                               false,
	} {
		dir, file := filepath.Join(t.TempDir(), "osd"), filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		require.NoError(t, linkDisk(dir, file))
		require.NoError(t, releaseDisk(dir, id))
		assert.NoDirExists(t, dir)
		assert.Equal(t, deleted, !exists(file), "%q", content)
	}
}

func TestCheckBlank_Refusals(t *testing.T) {
	dir := t.TempDir()
	for message, spec := range map[string]DiskSpec{
		"not a block device": {Path: dir},
		"it exists":          {Path: dir, FileSize: minDiskSize},
		"no such file":       {Path: dir + "/unmounted/osd", FileSize: minDiskSize},
		"leave the size out": {Path: "/dev/null", FileSize: minDiskSize},
	} {
		assert.ErrorContains(t, checkBlank(t.Context(), spec), message)
	}
}

func TestCheckPackages_NamesThem(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	assert.ErrorContains(t, checkPackages(), "apt-get install ceph-common ceph-base ceph-mon ceph-mgr ceph-osd")
}

func TestParseKey(t *testing.T) {
	key := "b3VyIGtleQ=="
	assert.Equal(t, key, parseKey(key+"\n", "cloud"))
	keyring := "[client.cloud]\n\tkey = " + key + "\n[client.admin]\n\tkey = b3RoZXI=\n"
	assert.Equal(t, key, parseKey(keyring, "cloud"))
	assert.Empty(t, parseKey(keyring, "other"))
}
