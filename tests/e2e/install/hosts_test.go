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
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
	"github.com/mulgadc/spinifex/providers/machine/appliance"
	"github.com/mulgadc/spinifex/providers/machine/image"
)

var (
	deb    = flag.String("deb", "", "the Debian package of Spinifex, from make package")
	inRoot = flag.Bool("in-root", false, "internal: this process was started by testdata/chroot.sh")
)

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

// TestStockHost runs testdata/stock-host.sh in an emulated Debian 13, which has no network device.
func TestStockHost(t *testing.T) {
	require.FileExists(t, *deb, "-deb")
	vm := hostRoot(t, "vm")
	files := t.TempDir()
	for name, source := range map[string]string{
		"run.sh": "testdata/stock-host.sh", "spinifex.deb": *deb, "image.tar": tinyimage.Archive(t),
	} {
		run(t, "cp", source, filepath.Join(files, name))
	}
	disk := filepath.Join(t.TempDir(), "files.img")
	run(t, "mkfs.ext4", "-q", "-d", files, disk, "1G")

	// With -icount the guest's clock follows its instructions, so its leases and timeouts survive a busy machine.
	run(t, "qemu-system-x86_64", "-accel", "tcg", "-icount", "shift=0", "-m", "3072",
		"-nodefaults", "-display", "none", "-no-reboot",
		"-serial", "stdio", "-device", "virtio-rng-pci",
		"-drive", "if=virtio,format=raw,snapshot=on,file="+filepath.Join(vm, "root.img"),
		"-drive", "if=virtio,format=raw,cache=unsafe,file="+disk,
		"-kernel", filepath.Join(vm, "kernel"), "-initrd", filepath.Join(vm, "initrd"),
		"-append", "root=/dev/vda rw console=ttyS0 quiet panic=-1 no_timer_check mitigations=off "+
			"systemd.unit=test.service systemd.default_timeout_start_sec=1800 systemd.default_device_timeout_sec=1800")

	result, err := exec.CommandContext(t.Context(), "debugfs", "-R", "cat result", disk).Output()
	require.NoError(t, err)
	assert.Equal(t, "passed\n", string(result))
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
