package neighbor

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fakeSettings writes a family's soft and hard limit to dir.
func fakeSettings(t *testing.T, dir, family, soft, hard string) {
	t.Helper()
	for name, value := range map[string]string{"gc_thresh2": soft, "gc_thresh3": hard} {
		path := settingPath(dir, family, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(value+"\n"), 0o644))
	}
}

func TestRaise_NeverLowers(t *testing.T) {
	dir := t.TempDir()
	fakeSettings(t, dir, "ipv4", "512", "1024")
	fakeSettings(t, dir, "ipv6", "512", "1000000")

	raised, err := Raise(dir)
	require.NoError(t, err)
	assert.True(t, raised)
	limits, err := Read(dir)
	require.NoError(t, err)
	assert.Equal(t, Limits{"ipv4": HardLimit, "ipv6": 1000000}, limits)
	soft, err := readSetting(settingPath(dir, "ipv6", "gc_thresh2"))
	require.NoError(t, err)
	assert.Equal(t, SoftLimit, soft)

	raised, err = Raise(dir)
	require.NoError(t, err)
	assert.False(t, raised)
}

func TestRaise_ContinuesAfterFailure(t *testing.T) {
	dir := t.TempDir()
	fakeSettings(t, dir, "ipv4", "many", "1024") // and a kernel without IPv6

	_, err := Raise(dir)
	require.ErrorContains(t, err, "gc_thresh2")
	limits, err := Read(dir)
	require.NoError(t, err)
	assert.Equal(t, Limits{"ipv4": HardLimit}, limits)
}

func TestRead_InAnotherNamespace(t *testing.T) {
	table, err := exec.CommandContext(t.Context(), "ip", "ntable", "show", "name", "arp_cache").Output()
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(table), "thresh3 ")
	want, err := strconv.Atoi(strings.Fields(rest)[0])
	require.NoError(t, err)

	runtime.LockOSThread() // never unlocked, so that the thread ends with the test
	require.NoError(t, syscall.Unshare(syscall.CLONE_NEWNET))
	require.NoFileExists(t, settingPath(SettingsDir, "ipv4", "gc_thresh3"))
	raised, err := Raise(SettingsDir)
	require.NoError(t, err)
	assert.False(t, raised)
	limits, err := Read(SettingsDir)
	require.NoError(t, err)
	assert.Equal(t, want, limits["ipv4"])
}
