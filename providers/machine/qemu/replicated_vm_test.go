//go:build vm

package qemu

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cephlab"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/machine/machinetest"
	"github.com/mulgadc/spinifex/providers/volume"
	"github.com/mulgadc/spinifex/providers/volume/luks"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
)

func TestGuestWithReplicatedDisks(t *testing.T) {
	ctx := t.Context()
	lab := cephlab.Start(t)
	mapper := luks.NewMapper(t.TempDir(), "")
	t.Cleanup(func() { assert.NoError(t, mapper.CloseAll(context.Background())) })
	access := rbd.Access{Config: lab.Access.Config(), Pool: lab.Access.Pool, User: lab.Access.User, Key: lab.Access.Key}
	pool := rbd.New(rbd.Options{
		Dir:    mapper.Dir(),
		Access: func(context.Context) (rbd.Access, error) { return access, nil },
		Full:   func(context.Context) bool { return false },
	})
	clients := map[string]string{}
	open := func(name string, size int64) (path string) {
		var err error
		if !pool.Works(name) {
			clients[name], err = pool.Attach(ctx, name, name, nil)
			require.NoError(t, err)
		}
		path, err = pool.Open(ctx, name, size)
		require.NoError(t, err)
		return path
	}
	for _, name := range []string{"root", "data"} {
		require.NoError(t, pool.Create(ctx, name, machinetest.DiskSize, func(volume.Target) error { return nil }))
	}

	g := machinetest.NewGuest(t, site())
	g.Boot.RootDisk = open("root", machinetest.DiskSize)
	g.Up()
	v := machine.Volume{ID: "vol-1", Path: open("data", machinetest.DiskSize), Device: "/dev/sdf"}
	require.NoError(t, g.AttachVolume(ctx, g.ID, v))
	open("data", 2*machinetest.DiskSize)
	require.NoError(t, g.AttachVolume(ctx, g.ID, v))
	awaitSize(g, "/dev/sdf", 2*machinetest.DiskSize)
	g.Sh("echo acknowledged | tee /note >/dev/sdf; sync")

	require.NoError(t, pool.Fence(ctx, "data", clients["data"]))
	g.Sh("while echo acknowledged | dd of=/dev/sdf conv=fsync; do sleep .1; done")
	for name, client := range clients {
		require.NoError(t, pool.Kill(ctx, name))
		require.NoError(t, pool.Retire(ctx, name, client))
	}
	g.Down(0)

	g.Boot.RootDisk = open("root", machinetest.DiskSize)
	v.Path = open("data", 2*machinetest.DiskSize)
	g.Boot.Volumes = []machine.Volume{v}
	g.Up()
	assert.Contains(t, g.Sh("echo $(cat /note) $(head -n 1 /dev/sdf)"), "acknowledged acknowledged")
	g.Down(0)
}
