package runc

import (
	"os"
	"path"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/machine/sandbox"
)

func TestSandboxConfig_SharesOneParentWithoutAQuota(t *testing.T) {
	p := &Program{group: "/cloud"}
	config := p.sandboxConfig(SandboxSpec{ID: "a", CPUShares: 5927, Users: &sandbox.Users{}}).Linux
	assert.Equal(t, "/cloud-sandboxes/a", config.CgroupsPath)
	assert.EqualValues(t, 5927, *config.Resources.CPU.Shares)
	assert.Nil(t, config.Resources.CPU.Quota)
}

func TestRemoveSandboxes_LeftoversAndParent(t *testing.T) {
	p, err := NewProgram(t.TempDir())
	require.NoError(t, err)
	hierarchy := cgroups
	if _, err := os.Stat(filepath.Join(cgroups, "cgroup.controllers")); err != nil {
		hierarchy = filepath.Join(cgroups, "pids")
	}
	leftover := hierarchy + p.sandboxGroup("a")
	require.NoError(t, os.MkdirAll(leftover, 0o755))
	require.NoError(t, p.RemoveSandboxes(t.Context()))
	assert.NoDirExists(t, path.Dir(leftover))
	assert.NoError(t, p.RemoveSandboxes(t.Context()))
}
