package container_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/machine/machinetest"
)

func engineMounts(g *machinetest.Guest) []string {
	return strings.Fields(g.Sh(`awk '$2 ~ "^/var/lib/" { print $2 }' /proc/mounts`))
}

func TestEngineStorage_YieldsToFstab(t *testing.T) {
	g := newGuest(t)
	g.Up()
	require.Len(t, engineMounts(g), 2)
	g.Sh(`printf '/data/docker /var/lib/docker/ none bind\n#/data/c /var/lib/containerd none bind\n' >/etc/fstab`)
	g.Down(0)
	g.Up()
	assert.Equal(t, []string{"/var/lib/containerd"}, engineMounts(g))
	assert.Equal(t, "0:0", strings.TrimSpace(g.Sh("stat -c %u:%g /var/lib/docker")))
	g.Sh("echo /data /var none bind >/etc/fstab")
	g.Down(0)
	g.Up()
	assert.Empty(t, engineMounts(g))
}

func TestEngineStorage_FullRootDisk(t *testing.T) {
	// The directories take the blocks that a large write leaves.
	const fill = "mkdir /full; ! cat /dev/zero >/full/file; sync; i=0; while mkdir /full/$i; do i=$((i+1)); done"
	t.Run("no mount point", func(t *testing.T) {
		g := newGuest(t)
		g.Up()
		g.Sh("umount /var/lib/docker && rmdir /var/lib/docker")
		g.Sh(fill)
		g.Down(0)
		g.Up()
		assert.Equal(t, []string{"/var/lib/containerd"}, engineMounts(g))
	})
	t.Run("no storage yet", func(t *testing.T) {
		g := newGuest(t)
		g.Boot.Command = []string{"sleep", "600"} // like an earlier release, this creates no storage
		g.Up()
		g.Sh(fill)
		g.Down(0)
		g.Boot.Command = nil
		g.Up()
		assert.Empty(t, engineMounts(g))
	})
}
