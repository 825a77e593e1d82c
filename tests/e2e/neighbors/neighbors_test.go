// Package neighbors tests a node on a host with the kernel's default neighbor limits. The real limits belong to the
// whole machine, so the node sees files in their place.
package neighbors

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// stockLimits mounts a directory with the kernel's defaults over a family's settings.
// It returns the hard limit's file.
func stockLimits(t *testing.T, family string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "default"), 0o755))
	hard := filepath.Join(dir, "default", "gc_thresh3")
	require.NoError(t, os.WriteFile(hard, []byte("1024\n"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "default", "gc_thresh2"), []byte("512\n"), 0o644))
	settings := filepath.Join("/proc/sys/net", family, "neigh")
	require.NoError(t, syscall.Mount(dir, settings, "", syscall.MS_BIND, ""))
	t.Cleanup(func() { assert.NoError(t, syscall.Unmount(settings, syscall.MNT_DETACH)) })
	return hard
}

func limitIn(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return strings.TrimSpace(string(text))
}

func startNode(t *testing.T, driver string) *cloud.Node {
	t.Helper()
	env := []string{"SPINIFEX_NETWORK_DRIVER=" + driver, "SPINIFEX_MACHINES_DRIVER=none"}
	return cloud.Start(t, cloud.Options{Binary: binary, Env: env})
}

func doctor(t *testing.T, node *cloud.Node) string {
	t.Helper()
	result := node.Spinifex("doctor")
	require.NotEmpty(t, result.Stdout, result.Stderr)
	return result.Stdout
}

func TestNode_RaisesLimits(t *testing.T) {
	ipv4 := stockLimits(t, "ipv4")
	ipv6 := stockLimits(t, "ipv6")
	node := startNode(t, "linux")
	assert.Equal(t, "262144", limitIn(t, ipv4))
	assert.Equal(t, "262144", limitIn(t, ipv6))
	assert.NotContains(t, doctor(t, node), "neighbor")

	require.NoError(t, os.WriteFile(ipv6, []byte("1024\n"), 0o644))
	report := doctor(t, node)
	assert.Contains(t, report, "note: the ipv6 neighbor table of n1 holds only 1024 entries")
	assert.Contains(t, report, "net.ipv6.neigh.default.gc_thresh3=262144")
	assert.NotContains(t, report, "ipv4")
}

func TestNode_ReadOnlyLimits(t *testing.T) {
	stockLimits(t, "ipv4")
	readOnly := uintptr(syscall.MS_REMOUNT | syscall.MS_BIND | syscall.MS_RDONLY)
	require.NoError(t, syscall.Mount("", "/proc/sys/net/ipv4/neigh", "", readOnly, ""))
	node := startNode(t, "linux")
	assert.NotContains(t, node.Log(), "neighbor tables")
	assert.Contains(t, doctor(t, node), "note: the ipv4 neighbor table of n1 holds only 1024 entries")
}

func TestNode_WithoutNetworksIgnoresLimits(t *testing.T) {
	ipv4 := stockLimits(t, "ipv4")
	node := startNode(t, "none")
	assert.Equal(t, "1024", limitIn(t, ipv4))
	assert.NotContains(t, doctor(t, node), "neighbor")
}
