package machinelab

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// enterRoot returns the path of a mount namespace whose root is a directory of scripts/host-root. It lasts until the
// test ends, so that the mounts of a node outlive its process.
func enterRoot(t testing.TB, root string) string {
	t.Helper()
	repository, err := process.Root()
	require.NoError(t, err)
	holder, err := process.Start(process.Options{
		Path: filepath.Join(repository, "scripts", "host-enter"),
		Args: []string{root, "sh", "-c", "echo entered; exec sleep infinity"},
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = holder.Kill() })
	testkit.Eventually(t, Patience, func() (bool, string) {
		require.True(t, holder.Running(), holder.Output())
		return strings.Contains(holder.Output(), "entered"), holder.Output()
	})
	return fmt.Sprintf("/proc/%d/ns/mnt", holder.PID())
}
