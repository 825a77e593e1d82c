package container_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/machine/machinetest"
)

// guestWith is a guest that also has some of the host's programs, in /usr/bin.
func guestWith(t *testing.T, programs ...string) *machinetest.Guest {
	t.Parallel()
	var files []tinyimage.File
	add := func(from, to string) {
		content, err := os.ReadFile(from)
		require.NoError(t, err)
		files = append(files, tinyimage.File{Path: to, Content: string(content)})
	}
	for _, name := range programs {
		program, err := exec.LookPath(name)
		require.NoError(t, err)
		add(program, "/usr/bin/"+name)
		libraries, _ := exec.Command("ldd", program).Output() // fails for a static program
		for _, word := range strings.Fields(string(libraries)) {
			if filepath.IsAbs(word) {
				add(word, word)
			}
		}
	}
	s := site()
	s.Image.Root = tinyimage.Dir(t, files...)
	g := machinetest.NewGuest(t, s)
	g.Boot.Memory = 256 << 20
	return g
}

// bash runs a script without BusyBox's shell, which prefers its own commands to those on the PATH.
func bash(g *machinetest.Guest, script string) string {
	return g.Sh("bash -e <<'END'\n" + script + "\nEND")
}

func TestInstance_SeesOnlyItsOwnDisks(t *testing.T) {
	g := guestWith(t, "bash", "lsblk")
	g.Boot.Volumes = []machine.Volume{{ID: "vol-1", Path: machinetest.BlankDisk(t), Device: "/dev/sdf"}}
	g.Up()
	g.Says("This instance is a system container")
	g.Says("Volume vol-1 (/dev/sdf, ext4) is mounted at /mnt/sdf")
	assert.Contains(t, g.Sh("sh -ic '. /etc/profile.d/spinifex-instance.sh'"), "is mounted at /mnt/sdf")
	want := func(names ...string) {
		t.Helper()
		for _, script := range []string{
			"ls /sys/block", "ls /sys/class/block", "awk 'NR > 2 { print $4 }' /proc/partitions",
			"lsblk -no NAME", "/usr/bin/lsblk -no NAME", "cd /dev; find * -type b",
		} {
			assert.ElementsMatch(t, names, strings.Fields(bash(g, script)), script)
		}
	}
	want("xvda", "sdf")
	assert.Equal(t, "sdf 64M disk ext4 vol1 /mnt/sdf",
		bash(g, "lsblk -nro NAME,SIZE,TYPE,FSTYPE,SERIAL,MOUNTPOINT /dev/xvdf"))
	assert.Equal(t, "/", bash(g, "lsblk -no MOUNTPOINT /dev/xvda"))
	assert.Contains(t, g.Sh("! head -c 1 /dev/sdf 2>&1"), "Permission denied")
	g.Sh("unshare -Urmpf --mount-proc true")

	second := machine.Volume{ID: "vol-2", Path: machinetest.BlankDisk(t), Device: "/dev/xvdg"}
	require.NoError(t, g.AttachVolume(t.Context(), g.ID, second))
	g.Says("Volume vol-2 (/dev/xvdg, ext4) is mounted at /mnt/xvdg")
	require.NoError(t, g.DetachVolume(t.Context(), g.ID, "vol-1", false))
	want("xvda", "xvdg")
}

func TestInstance_MkfsMountAndFstab(t *testing.T) {
	g := guestWith(t, "bash", "mount", "umount")
	v := machine.Volume{ID: "vol-1", Path: machinetest.BlankDisk(t), Device: "/dev/sdf"}
	g.Boot.Volumes = []machine.Volume{v}
	g.Up()
	bash(g, "mkfs -t ext4 -L data /dev/sdf; mkdir /data; mount /dev/sdf /data; echo kept >/data/file")
	assert.Equal(t, "kept", g.Sh("cat /mnt/sdf/file"))
	assert.Contains(t, bash(g, "! mkfs.xfs -f /dev/sdf 2>&1"), "has files and was left unchanged")
	uuid, err := exec.Command("/sbin/blkid", "-p", "-o", "value", "-s", "UUID", v.Path).Output()
	require.NoError(t, err)
	assert.Equal(t, strings.TrimSpace(string(uuid)), bash(g, "blkid -s UUID -o value /dev/sdf"))
	bash(g, `umount /dev/sdf; test ! -e /data/file; mkdir /label
		echo "UUID=$(blkid -s UUID -o value /dev/sdf) /data xfs defaults,noatime,nofail 0 2" >/etc/fstab
		echo "LABEL=data /label ext4 ro 0 2" >>/etc/fstab
		mount -a; mount -a`)
	const mounted = "cat /data/file /label/file; grep -c ' /data ' /proc/mounts; touch /label/new || echo read-only"
	assert.Equal(t, "kept\nkept\n1\nread-only", g.Sh(mounted))

	g.Down(0)
	g.Up()
	const boot = "/usr/local/sbin/spinifex-mount-volumes"
	g.Sh(boot)
	assert.Equal(t, "kept\nkept\n1\nread-only", g.Sh(mounted))

	require.ErrorIs(t, g.DetachVolume(t.Context(), g.ID, v.ID, false), machine.ErrBusy)
	require.NoError(t, g.DetachVolume(t.Context(), g.ID, v.ID, true))
	assert.Contains(t, g.Sh("! touch /data/lost 2>&1; umount /data /label"), "Read-only")
	assert.Contains(t, g.Sh("! "+boot+" 2>&1"), "files written to /data will be on the root volume")

	require.NoError(t, g.AttachVolume(t.Context(), g.ID, v))
	assert.Equal(t, "kept", bash(g, "mount /data; cat /data/file; umount /data /mnt/sdf"))
	assert.Contains(t, bash(g, "! mount /dev/sdf /data 2>&1"), "no longer visible at /mnt/sdf")
}

func TestInstance_RunsContainers(t *testing.T) {
	g := guestWith(t, "runc")
	g.Up()
	assert.Equal(t, "nested", g.Sh(`cd /var/lib/docker; mkdir -p image/bin upper work rootfs
		cp /bin/busybox image/bin/sh; [ ! -d /lib ] || cp -a /lib* image
		mount -t overlay -o userxattr,lowerdir=image,upperdir=upper,workdir=work none rootfs
		runc spec; sed -i 's/"terminal": true/"terminal": false/' config.json
		echo 'echo nested' | runc run inner`))

	g.Sh("umount /var/lib/docker/rootfs /var/lib/containerd; echo old >/var/lib/containerd/file")
	g.Down(0)
	g.Up()
	assert.Equal(t, "old", g.Sh("test -e /var/lib/docker/config.json; cat /var/lib/containerd/file"),
		"files that an engine has on the root file system stay visible")
}
