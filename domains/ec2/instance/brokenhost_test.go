package instance

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// brokenHost is a cloud whose node has failed the check of one kind of work.
type brokenHost struct {
	*fakeMachines
	machinesapi.Storage
	work machinesapi.Work
}

func (b *brokenHost) Nodes(ctx context.Context) ([]machinesapi.Node, error) {
	nodes, err := b.fakeMachines.Nodes(ctx)
	nodes[0].Checks = []machinesapi.Check{{Work: b.work, State: machinesapi.CheckBroken, Cause: "the cause"}}
	return nodes, err
}

func (*brokenHost) Get(context.Context, string, string) (*machinesapi.Machine, error) {
	return &machinesapi.Machine{Driver: "container"}, nil
}

func (*brokenHost) Disks(context.Context) (machinesapi.Disks, error) { return machinesapi.Disks{}, nil }

func TestAttachVolume_BrokenHost(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		id := r.run(`'Placement':{'AvailabilityZone':'eu-central-1a'}`)
		r.settle()
		host := &brokenHost{fakeMachines: r.machines}
		deps := volume.Deps{Sealer: r.s.deps.Sealer, Machines: host, Storage: host}
		r.s.deps.Volumes = volume.New(r.s.store, r.s.region, deps)
		vol := r.get("VolumeId", "CreateVolume", inZoneA+`'Size':1`)
		const attach = `'VolumeId':'%s','InstanceId':'%s','Device':'/dev/sdf'`
		for _, host.work = range []machinesapi.Work{machinesapi.WorkVolumes, machinesapi.WorkReplicated} {
			_, err := r.try("AttachVolume", attach, vol, id)
			assert.ErrorContains(t, err, "cannot "+host.work.Action()+": the cause")
		}
		host.work = machinesapi.WorkEncrypted
		r.do("AttachVolume", attach, vol, id)
	})
}
