package tutorial

import (
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
)

// powerOff is SIGRTMIN+14, on which systemd exits immediately.
const powerOff = syscall.Signal(48)

// host is a container with systemd that can run containers itself.
type host struct {
	t      *testing.T
	name   string
	bundle string
	root   string
}

// bootHost starts an empty Debian in a network namespace, and waits until users can log in.
func bootHost(t *testing.T, namespace string) *host {
	h := &host{t: t, name: "tutorial-" + rand.Text(), bundle: t.TempDir()}
	h.root = filepath.Join(h.bundle, "root")
	run(t, "scripts/host-root", "empty", ".tools/host-empty")
	run(t, "bash", "tests/e2e/tutorial/testdata/prepare-host.sh", h.root, mirrorName, mirrorAddr)
	config := run(t, "bash", "tests/e2e/tutorial/testdata/container-config.sh", h.name, namespace)
	require.NoError(t, os.WriteFile(filepath.Join(h.bundle, "config.json"), []byte(config), 0o600))

	container := h.runc("run", "--bundle", h.bundle, h.name)
	container.Stderr = t.Output()
	container.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: powerOff} // runc forwards it
	container.WaitDelay = time.Second
	require.NoError(t, container.Start())
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := h.runc("exec", h.name, "journalctl", "--no-pager", "-n", "40").CombinedOutput()
			t.Logf("the journal ends with:\n%s", log)
		}
		assert.NoError(t, container.Process.Signal(powerOff))
		_ = container.Wait() // a power-off has no exit status of interest
	})
	machinelab.Await(t, func() (bool, string) {
		state, _ := h.runc("exec", h.name, "systemctl", "is-active", "multi-user.target").CombinedOutput()
		return string(state) == "active\n", string(state)
	})
	return h
}

func (h *host) runc(args ...string) *exec.Cmd {
	return exec.Command("runc", append([]string{"--root", filepath.Join(h.bundle, "state")}, args...)...)
}
