package sandbox

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestNewUsers_OwnerAndMapping(t *testing.T) {
	require.Zero(t, os.Geteuid(), "this test needs root")
	const creator = 900_000
	users, err := NewUsers([]syscall.SysProcIDMap{
		{ContainerID: 0, HostID: 700_000, Size: 10},
		{ContainerID: 1000, HostID: 800_000, Size: 5},
	}, creator)
	require.NoError(t, err)
	defer users.Close()

	owner, err := unix.IoctlGetUint32(int(users.File().Fd()), unix.NS_GET_OWNER_UID)
	require.NoError(t, err)
	assert.EqualValues(t, creator, owner)
	for file, want := range map[string]string{
		"uid_map":   "0 700000 10 1000 800000 5",
		"gid_map":   "0 700000 10 1000 800000 5",
		"setgroups": "allow",
	} {
		text, err := exec.Command("nsenter", "--user="+users.Path(), "cat", "/proc/self/"+file).CombinedOutput()
		require.NoError(t, err, "%s", text)
		assert.Equal(t, strings.Fields(want), strings.Fields(string(text)), file)
	}
}
