package instances

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cephlab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

type listedVolume struct{ ID, Storage, Image, Machine string }

func (u *user) listedVolume(id string) listedVolume {
	var all []listedVolume
	require.NoError(u.t, json.Unmarshal([]byte(operate(u.t, u.node, "volumes", "ls", "--output", "json")), &all))
	for _, v := range all {
		if v.ID == id {
			return v
		}
	}
	return listedVolume{}
}

// TestReplicatedVolumes uses one node with an existing Ceph cluster. The loss of a node is tested elsewhere.
func TestReplicatedVolumes(t *testing.T) {
	testkit.RequireFull(t)
	lab, ceph := startWithCeph(t)
	node := lab.Nodes[0]
	image := importImage(t, node, tinyimage.Archive(t, tinyimage.File{Path: "/etc/offline"}), "base")
	u := &user{t: t, node: node.As(t, node.CreateAccount("replicated")), image: image}
	u.await("<isDefault>true", "ec2 DescribeVpcs")
	images := func() []string {
		isHostCheck := func(image string) bool { return strings.HasPrefix(image, "spinifex-check.") }
		return slices.DeleteFunc(strings.Fields(ceph.Admin(t, "rbd", "ls", ceph.Access.Pool)), isHostCheck)
	}
	ceph.Admin(t, "rbd", "create", "--size", "1", ceph.Access.Pool+"/not-ours")
	machinelab.Await(t, func() (bool, string) {
		r := node.Spinifex("volumes", "move", "--all", "--to", "replicated")
		return r.Status == 0, r.Stderr
	})

	instance := element("instanceId", u.do(u.launch(inZone)))
	u.booted(instance)
	volume, snapshot := snapshotWhileAttached(u, instance)
	require.Contains(t, images(), u.listedVolume(volume).Image)
	assert.Empty(t, volumeFiles(t, node))

	// An unattached volume grows, and a snapshot is restored with encryption.
	u.do("ec2 ModifyVolume Size=3 VolumeId=" + volume)
	u.await("<modificationState>completed<", "ec2 DescribeVolumesModifications VolumeId.1="+volume)
	u.attach(volume, instance)
	assert.Regexp(t, `^(2[7-9]|30)\d\d$`, u.inside(instance, "df -Pm /mnt/sdf | awk 'NR==2 {print $2}'"))
	encrypted := element("volumeId", u.do("ec2 CreateVolume AvailabilityZone=us-east-1a Encrypted=true"+
		" KmsKeyId="+u.createKey()+" SnapshotId="+snapshot))
	u.do("ec2 AttachVolume Device=/dev/sdg VolumeId=" + encrypted + " InstanceId=" + instance)
	u.awaitInside(instance, "second\nbig: OK", "cd /mnt/sdg && cat note && md5sum -c sum")
	u.await("<status>ok<", "ec2 DescribeVolumeStatus VolumeId.1="+volume)

	// The disks outlive the node's process.
	u.inside(instance, "touch /run/same-boot")
	if !*apart {
		node.Kill()
		node.Start()
		node.WaitReady()
	}
	u.awaitInside(instance, "third",
		"test -e /run/same-boot && echo root >/root/note && sync /root/note && cat /mnt/sdf/note")

	// The instance restarts with its data when a disk's process dies or is blocklisted, and its volumes move then.
	restarted := func() {
		const readBack = "test ! -e /run/same-boot && cat /root/note /mnt/sdf/note /mnt/sdg/note"
		u.awaitInside(instance, "root\nthird\nsecond", readBack+" && touch /run/same-boot")
	}
	assert.Contains(t, operate(t, node, "volumes", "move", encrypted, "--to", "local"), "stops or reboots")
	killStorageDaemon(t, volume)
	restarted()
	assert.Equal(t, listedVolume{ID: encrypted, Storage: "local", Machine: instance}, u.listedVolume(encrypted))
	assert.Len(t, volumeFiles(t, node), 1)

	operate(t, node, "volumes", "move", "--all", "--to", "replicated")
	var status struct{ Watchers []struct{ Address string } }
	output := ceph.Admin(t, "rbd", "status", "--format", "json", ceph.Access.Pool+"/"+u.listedVolume(volume).Image)
	require.NoError(t, json.Unmarshal([]byte(output), &status))
	require.Len(t, status.Watchers, 1)
	ceph.Admin(t, "ceph", "osd", "blocklist", "add", status.Watchers[0].Address)
	restarted()
	assert.Contains(t, images(), u.listedVolume(encrypted).Image)
	assert.Empty(t, volumeFiles(t, node))

	operate(t, node, "account", "delete", u.node.Account, "--yes", "--wait=false")
	machinelab.Await(t, func() (bool, string) { return len(images()) == 1, strings.Join(images(), " ") })
	operate(t, node, "gc")
	assert.Equal(t, []string{"not-ours"}, images())
}

func startWithCeph(t *testing.T) (*machinelab.Lab, *cephlab.Lab) {
	const address = "10.77.1.1" // in the test's own network namespace, which is the hosts' router
	output, err := exec.Command("ip", "address", "replace", address+"/32", "dev", "lo").CombinedOutput()
	require.NoError(t, err, "%s", output)
	ceph := cephlab.StartAt(t, address)
	env := append(ceph.Environ(), "SPINIFEX_OBJECTS_SWEEP_AFTER=1s", "SPINIFEX_MACHINES_STOP_TIMEOUT=5s")
	return machinelab.Start(t, machinelab.Options{Binary: binary, Apart: *apart, Env: env}), ceph
}

func killStorageDaemon(t *testing.T, volume string) {
	dirs := openDisks(t, volume+"@*")
	require.Len(t, dirs, 1)
	text, err := os.ReadFile(filepath.Join(dirs[0], "pid"))
	require.NoError(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
}
