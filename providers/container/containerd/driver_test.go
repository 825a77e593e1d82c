package containerd_test

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/containerdtest"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/containerd"
	"github.com/mulgadc/spinifex/providers/container/containertest"
	_ "github.com/mulgadc/spinifex/providers/container/shim/early" // most shims never get as far as main
)

func TestMain(m *testing.M) {
	containerd.ShimMain()
	netlab.Main(m)
}

// driver returns a driver that has pulled an image, and the image's digest.
func driver(t *testing.T, dir, socket, reference string) (*containerd.Driver, string) {
	t.Helper()
	d, err := containerd.New(dir, socket)
	require.NoError(t, err)
	image, err := d.Pull(t.Context(), reference, nil)
	require.NoError(t, err)
	return d, image
}

// start runs a script as the container "c", until the test ends.
func start(t *testing.T, server *containerdtest.Server, script string) *containerd.Driver {
	t.Helper()
	d, image := driver(t, t.TempDir(), server.Socket, containertest.Busybox(t))
	require.NoError(t, d.Create(t.Context(), container.Spec{
		ID: "c", Image: image, Command: []string{"sh", "-c", script}, Limits: container.Limits{Memory: 64 << 20},
	}))
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), time.Minute)
		defer cancel()
		_ = d.Kill(ctx, "c", syscall.SIGKILL)
		_, _ = d.Wait(ctx, "c")
		assert.NoError(t, d.Delete(ctx, "c"))
	})
	require.NoError(t, d.Start(t.Context(), "c"))
	return d
}

func says(t *testing.T, d *containerd.Driver, want string) {
	t.Helper()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		text := ""
		for line, err := range d.Logs(t.Context(), "c", container.LogOptions{}) {
			require.NoError(t, err)
			text += line.Text
		}
		return strings.Contains(text, want), text
	})
}

func TestConformance(t *testing.T) {
	server, reference := containerdtest.Start(t), containertest.Busybox(t)
	_, image := driver(t, t.TempDir(), server.Socket, reference)
	containertest.Run(t, containertest.Site{
		Image: image,
		New: func(t *testing.T, dir string) container.Runtime {
			d, _ := driver(t, dir, server.Socket, reference)
			return d
		},
		Shim: func(t *testing.T, dir, id string) int {
			return containertest.ShimOf(t, filepath.Join(dir, "containers", id))
		},
	})
}

func TestContainersOutliveContainerd(t *testing.T) {
	server := containerdtest.Start(t)
	d := start(t, server, `trap 'echo alive' USR1; trap 'exit 6' TERM; echo ready; while :; do sleep 0.1; done`)
	says(t, d, "ready")
	server.Kill()
	require.NoError(t, d.Kill(t.Context(), "c", syscall.SIGUSR1))
	says(t, d, "alive")
	server.Restart()
	assert.Regexp(t, `c +\d+ +RUNNING`, server.Ctr("--namespace", d.Namespace(), "tasks", "ls"))

	server.Kill()
	require.NoError(t, d.Kill(t.Context(), "c", syscall.SIGTERM))
	server.Restart()
	exit, err := d.Wait(t.Context(), "c")
	require.NoError(t, err)
	assert.Equal(t, 6, exit.Code, "%+v", exit)
	require.NoError(t, d.Delete(t.Context(), "c"))
	assert.Empty(t, server.Ctr("--namespace", d.Namespace(), "containers", "ls", "--quiet"))
}

func TestOutOfMemory(t *testing.T) {
	d := start(t, containerdtest.Start(t), `exec dd if=/dev/zero of=/dev/null bs=200M count=1`)
	exit, err := d.Wait(t.Context(), "c")
	require.NoError(t, err)
	assert.True(t, exit.OOM)
	assert.Equal(t, 137, exit.Code)
}

type cancelOnWrite context.CancelFunc

func (c cancelOnWrite) Write(p []byte) (int, error) {
	c()
	return len(p), nil
}

func TestExec(t *testing.T) {
	d := start(t, containerdtest.Start(t), `exec sleep 600`)
	var out bytes.Buffer
	input := strings.Repeat("0123456789", 400_000)
	_, err := d.Exec(t.Context(), "c",
		container.Exec{Command: []string{"cat"}, Stdin: strings.NewReader(input), Stdout: &out})
	require.NoError(t, err)
	assert.True(t, input == out.String(), "%d of %d bytes", out.Len(), len(input))

	ctx, cancel := context.WithCancel(t.Context())
	_, err = d.Exec(ctx, "c",
		container.Exec{Command: []string{"sh", "-c", "echo; exec sleep 600"}, Stdout: cancelOnWrite(cancel)})
	require.ErrorIs(t, err, context.Canceled)
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		stats, err := d.Stats(t.Context(), "c")
		return stats.PIDs == 1, fmt.Sprint("the cancelled command still runs: ", stats, err)
	})
}

func TestWithoutContainerd(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "none")
	d, image := driver(t, t.TempDir(), socket, containertest.Busybox(t))
	require.NoError(t, d.Create(t.Context(), container.Spec{ID: "c", Image: image, Command: []string{"true"}}))
	require.ErrorContains(t, d.Start(t.Context(), "c"), "containerd is not responding at "+socket)
	require.NoError(t, d.Delete(t.Context(), "c"))
}
