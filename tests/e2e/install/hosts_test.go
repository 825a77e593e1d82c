//go:build hosts

package install

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/providers/machine/appliance"
	"github.com/mulgadc/spinifex/providers/machine/image"
)

var inRoot = flag.Bool("in-root", false, "internal: this process was started by testdata/chroot.sh")

func run(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Run(), "%v", args)
}

// hostRoot returns a directory that scripts/host-root has built, in an earlier run if possible.
func hostRoot(t *testing.T, kind string) string {
	repository, err := process.Root()
	require.NoError(t, err)
	dir := filepath.Join(repository, ".tools", "host-"+kind)
	run(t, filepath.Join(repository, "scripts/host-root"), kind, dir)
	return dir
}

// TestApplianceBuild builds an appliance with default settings on other hosts, by running itself in their roots.
func TestApplianceBuild(t *testing.T) {
	if *inRoot {
		buildAppliance(t)
		return
	}
	self, err := os.Executable()
	require.NoError(t, err)
	// Ubuntu 24.04 has about the apt of Debian 12. That of Debian 13 verifies signatures with another program.
	for host, suite := range map[string]string{"ubuntu": "bookworm", "debian": "trixie"} {
		t.Run(host, func(t *testing.T) {
			run(t, "unshare", "--mount", "--pid", "--fork", "--kill-child",
				"bash", "testdata/chroot.sh", host, hostRoot(t, suite), t.TempDir(), self)
		})
	}
}

func buildAppliance(t *testing.T) {
	software := appliance.New(image.NewCache(t.TempDir()), image.NewBuilder(t.TempDir()), "")
	progress := func(p image.Progress) { t.Log(p.Step) }
	built, err := software.GetSuite(t.Context(), machinesapi.DefaultSuite, []string{"haproxy"}, progress)
	require.NoError(t, err)

	assert.Equal(t, "trixie", image.SuiteOf(built.Root))
	sources, err := os.ReadFile(filepath.Join(built.Root, "etc/apt/sources.list"))
	require.NoError(t, err)
	assert.Contains(t, string(sources), " trixie-security main")
	run(t, "chroot", built.Root, "/usr/sbin/haproxy", "-v")
}
