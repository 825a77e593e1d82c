package ceph

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ceph"
	"github.com/mulgadc/spinifex/internal/cephlab"
	"github.com/mulgadc/spinifex/internal/cloud"
)

func TestExistingCluster(t *testing.T) {
	lab := cephlab.Start(t)
	keyFile := filepath.Join(t.TempDir(), "keyring")
	wrong := lab.Admin(t, "ceph-authtool", "--gen-print-key")
	require.NoError(t, os.WriteFile(keyFile, []byte(wrong), 0o600))
	env := append(lab.Environ(), "SPINIFEX_CEPH_KEY_FILE="+keyFile)
	n := cloud.New(t, cloud.Options{Binary: binary})
	n.Start(env...)
	n.WaitReady()

	status := awaitStatus(t, n, func(s ceph.Status) bool {
		return len(s.Problems) == 1 && strings.Contains(s.Problems[0].Detail, "ceph.key_file")
	})
	assert.Equal(t, ceph.ModeOff, status.Mode)

	require.NoError(t, os.WriteFile(keyFile, []byte(lab.Access.Keyring()), 0o600))
	status = awaitStatus(t, n, func(s ceph.Status) bool { return s.Healthy })
	assert.Equal(t, ceph.ModeExternal, status.Mode)
	assert.Equal(t, lab.Access.FSID, status.FSID)
	assert.NotContains(t, n.Log(), lab.Access.Key)
	fails(t, n, "uses an existing Ceph cluster", "ceph", "enable", "--osd", "/dev/sdb")

	fails(t, n, "remove ceph.monitors", "ceph", "disable")
	n.Stop()
	n.Start()
	n.WaitReady()
	lab.Admin(t, "rbd", "create", "--size", "1", lab.Access.Pool+"/not-ours")
	assert.Contains(t, succeeds(t, n, "ceph", "disable"), "volumes are not replicated")
	assert.Equal(t, "not-ours\n", lab.Admin(t, "rbd", "ls", lab.Access.Pool))

	n.Stop()
	n.Start(env...)
	n.WaitReady()
	assert.Equal(t, 1, awaitStatus(t, n, func(s ceph.Status) bool { return s.Healthy }).Generation)
}
