package container_test

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/machine/machinetest"
)

func TestNestedGuestGetsWhatContainersNeed(t *testing.T) {
	g, programs := newGuest(t), t.TempDir()
	require.NoError(t, os.Chmod(programs, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(programs, "hello"), []byte("#!/bin/sh\necho hello\n"), 0o755))
	g.Boot.Nested, g.Boot.Programs = "/nested", map[string]string{"/run/programs": programs}
	g.Up()
	assert.Equal(t, "hello", g.Sh("/run/programs/hello"))
	assert.Contains(t, g.Sh("! touch /run/programs/other 2>&1"), "Read-only")
	g.Sh("cd /nested; mkdir l u w m; mount -t overlay -o userxattr,lowerdir=l,upperdir=u,workdir=w none m; echo kept >m/file")
	assert.Equal(t, "65534", g.Sh("cd /sys/fs/cgroup; cd pids || true; mkdir pod; stat -c %u pids.max"),
		"the machine's own limits stay the host's")

	listener, err := g.Driver.(machine.Listener).Listen(t.Context(), g.ID, "127.0.0.1:7000")
	require.NoError(t, err)
	go func() {
		defer listener.Close()
		if conn, err := listener.Accept(); err == nil {
			_, _ = io.WriteString(conn, "from the host")
			_ = conn.Close()
		}
	}()
	assert.Equal(t, "from the host", g.Sh("nc 127.0.0.1 7000"))

	g.Sh(`cd /sys/fs/cgroup; cd freezer || true; mkdir paused; exec >/dev/null 2>&1; sleep 999 &
		echo $! >paused/cgroup.procs; echo FROZEN >paused/freezer.state || echo 1 >paused/cgroup.freeze`)
	g.Down(0)
	assert.Empty(t, cgroups(t, g))
	g.Up()
	assert.Equal(t, "kept", g.Sh("cat /nested/u/file"))
}

func TestNestedGuestKeepsAVolumeThatItHasBound(t *testing.T) {
	g, v := newGuest(t), machine.Volume{ID: "vol-1", Path: machinetest.BlankDisk(t), MountPoint: "/run/volume"}
	g.Boot.Nested = "/nested"
	g.Up()
	require.NoError(t, g.AttachVolume(t.Context(), g.ID, v))
	g.Sh("mkdir /pod; mount -o bind /run/volume /pod")
	require.ErrorIs(t, g.DetachVolume(t.Context(), g.ID, v.ID, false), machine.ErrBusy)
	assert.Equal(t, "kept", g.Sh("echo kept >/pod/file; cat /run/volume/file; umount /pod"))
	require.NoError(t, g.DetachVolume(t.Context(), g.ID, v.ID, false))
}
