//go:build vm

package machines

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

var kernel = flag.String("kernel", "/", "directory with the guests' kernel, as scripts/guest-kernel makes it")

func TestInstancesAsVirtualMachines(t *testing.T) {
	s := start(t, machinelab.Options{Env: []string{
		"SPINIFEX_MACHINES_DRIVER=qemu", "SPINIFEX_MACHINES_QEMU_ACCEL=tcg", "SPINIFEX_MACHINES_QEMU_KERNEL=" + *kernel,
	}})
	// An image without a kernel is a container on every node. This one has no version, so the host's is booted.
	s.ami = s.importImage("with-kernel", tinyimage.File{Path: oraclePath, Content: s.oracle.script()},
		tinyimage.File{Path: "/boot/vmlinuz"})
	id := s.launch(1)[0]
	require.Equal(t, "qemu", s.machine(id, api.Running).Driver)
	assert.Contains(t, s.spinifex("machines", "logs", id), "tiny: instance "+id, "from the metadata service")
	assert.NotContains(t, s.spinifex("machines", "logs", id), "no DHCP")

	s.node.Kill()
	s.oracle.hears(id)
	s.node.Start()
	s.node.WaitReady()

	zone := s.instance(id, "running").Placement.AvailabilityZone
	volume, err := s.ec2().CreateVolume(&ec2.CreateVolumeInput{AvailabilityZone: zone, Size: new(int64(1))})
	require.NoError(t, err)
	machinelab.Await(t, func() (bool, string) {
		_, err := s.ec2().AttachVolume(
			&ec2.AttachVolumeInput{InstanceId: &id, VolumeId: volume.VolumeId, Device: new("/dev/sdf")})
		return err == nil, fmt.Sprint(err)
	})
	s.machineThat(id, func(m api.Machine) bool { return slices.Contains(m.Volumes, *volume.VolumeId) })
	machinelab.Shell(t, s.node, id, "test -b /dev/sdf && echo volume >/dev/sdf && echo root >/kept")
	s.oracle.booted(1, id)

	_, err = s.ec2().RebootInstances(&ec2.RebootInstancesInput{InstanceIds: []*string{&id}})
	require.NoError(t, err)
	s.oracle.booted(2, id)
	assert.Equal(t, "root\nvolume\n", machinelab.Shell(t, s.node, id, "cat /kept; head -n 1 /dev/sdf"))

	_, err = s.ec2().DetachVolume(&ec2.DetachVolumeInput{VolumeId: volume.VolumeId})
	require.NoError(t, err)
	machinelab.Await(t, func() (bool, string) {
		_, err := s.ec2().DeleteVolume(&ec2.DeleteVolumeInput{VolumeId: volume.VolumeId})
		return err == nil, fmt.Sprint(err)
	})
	s.finish()
}
