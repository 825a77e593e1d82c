package process_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/containertest"
	"github.com/mulgadc/spinifex/providers/container/process"
	"github.com/mulgadc/spinifex/providers/container/shim"
)

func TestMain(m *testing.M) {
	shim.Main()
	testkit.Main(m)
}

func TestConformance(t *testing.T) {
	containertest.Run(t, containertest.Site{
		New: func(t *testing.T, dir string) container.Runtime {
			d, err := process.New(filepath.Join(dir, "containers"))
			require.NoError(t, err)
			return d
		},
		Shim: func(t *testing.T, dir, id string) int {
			return containertest.ShimOf(t, filepath.Join(dir, "containers", id))
		},
	})
}

func TestWhatItCannotGiveIsRefused(t *testing.T) {
	d, err := process.New(t.TempDir())
	require.NoError(t, err)
	require.ErrorIs(t, d.Create(t.Context(), container.Spec{ID: "c", Command: []string{"true"}, Limits: container.Limits{CPU: 1}}), container.ErrUnsupported)
	_, err = d.Pull(t.Context(), "debian", nil)
	require.ErrorIs(t, err, container.ErrUnsupported)
}

// Two shims would write the same log, and each an exit.
func TestAShimKeepsOthersAway(t *testing.T) {
	dir := t.TempDir()
	d, err := process.New(dir)
	require.NoError(t, err)
	said := func(want string) {
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			text, err := os.ReadFile(filepath.Join(dir, "c", "log"))
			return err == nil && strings.Contains(string(text), want), string(text)
		})
	}
	script := `echo one; while [ ! -e "$0" ]; do sleep 0.05; done; echo two; exec sleep 600`
	goOn := filepath.Join(dir, "go")
	require.NoError(t, d.Create(t.Context(), container.Spec{ID: "c", Command: []string{"sh", "-c", script, goOn}}))
	require.NoError(t, d.Start(t.Context(), "c"))
	said("one")
	require.NoError(t, os.WriteFile(goOn, nil, 0o600))
	said("two") // the shim has done all that it does at its start
	lock, err := os.Open(filepath.Join(dir, "c", "lock"))
	require.NoError(t, err)
	err = unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	require.NoError(t, lock.Close())
	require.NoError(t, d.Kill(t.Context(), "c", syscall.SIGKILL))
	_, werr := d.Wait(t.Context(), "c")
	require.NoError(t, werr)
	require.ErrorIs(t, err, unix.EWOULDBLOCK)
}

// A disk may be full when a container has just begun.
func TestNothingRunsThatCannotBeNoted(t *testing.T) {
	dir := t.TempDir()
	d, err := process.New(dir)
	require.NoError(t, err)
	file := filepath.Join(dir, "c", "spec.json")
	require.NoError(t, d.Create(t.Context(), container.Spec{ID: "c", Command: []string{"tail", "-f", file}}))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "c", "status.json.new"), 0o700))
	require.Error(t, d.Start(t.Context(), "c"))
	testkit.Eventually(t, 10*time.Second, func() (bool, string) {
		commands, err := filepath.Glob("/proc/[0-9]*/cmdline")
		require.NoError(t, err)
		for _, command := range commands {
			if text, err := os.ReadFile(command); err == nil && strings.HasSuffix(string(text), "\x00"+file+"\x00") {
				return false, command + " still runs"
			}
		}
		return true, ""
	})
}

func TestAnExitOutlastsAFullDisk(t *testing.T) {
	dir := t.TempDir()
	d, err := process.New(dir)
	require.NoError(t, err)
	inTheWay := filepath.Join(dir, "c", "exit.json.new")
	childFile := filepath.Join(dir, "child")
	script := `mkdir "$0"; sleep 600 & echo $! >"$1.new"; mv "$1.new" "$1"; exit 7`
	command := []string{"sh", "-c", script, inTheWay, childFile}
	require.NoError(t, d.Create(t.Context(), container.Spec{ID: "c", Command: command}))
	require.NoError(t, d.Start(t.Context(), "c"))
	// The shim kills the child when it has seen the exit, and reaps neither process until it has recorded it.
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		child, err := os.ReadFile(childFile)
		if err != nil {
			return false, err.Error()
		}
		stat, err := os.ReadFile(filepath.Join("/proc", strings.TrimSpace(string(child)), "stat"))
		return strings.Contains(string(stat), ") Z "), fmt.Sprint(string(stat), err)
	})
	require.NoError(t, os.Remove(inTheWay))
	exit, err := d.Wait(t.Context(), "c")
	require.NoError(t, err)
	require.Equal(t, 7, exit.Code)
}

func TestContainersTakeNoThreads(t *testing.T) {
	d, err := process.New(t.TempDir())
	require.NoError(t, err)
	const count = 40
	ids := make([]string, count)
	before := pprof.Lookup("threadcreate").Count()
	for i := range ids {
		ids[i] = fmt.Sprint("c", i)
		require.NoError(t, d.Create(t.Context(), container.Spec{ID: ids[i], Command: []string{"sleep", "600"}}))
		require.NoError(t, d.Start(t.Context(), ids[i]))
	}
	made := pprof.Lookup("threadcreate").Count() - before
	for _, id := range ids {
		require.NoError(t, d.Kill(t.Context(), id, syscall.SIGKILL))
		_, err := d.Wait(t.Context(), id)
		require.NoError(t, err)
	}
	require.Less(t, made, count/2)
}
