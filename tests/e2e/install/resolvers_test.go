//go:build packages

package install

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
)

// TestHostSetup runs spinifex host setup on a Debian with systemd, against systemd-resolved, NetworkManager, dnsmasq
// and Chromium, with a reboot for each resolver.
func TestHostSetup(t *testing.T) {
	root, err := process.Root()
	require.NoError(t, err)
	work := t.TempDir()
	require.NoError(t, os.CopyFS(work, os.DirFS("testdata")))
	_, err = process.Build(t.Context(), work, "./cmd/spinifex")
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "bash", "resolvers.sh")
	cmd.Dir = work
	cmd.Env = append(os.Environ(), "CLONE="+root)
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	require.NoError(t, err)
}
