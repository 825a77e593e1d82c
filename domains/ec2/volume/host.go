package volume

import (
	"context"
	"errors"
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// checkAttachingHost rejects a volume that the running instance's node has found itself unable to attach. It leaves
// all other errors to the transaction.
func (s *Service) checkAttachingHost(ctx context.Context, call *aws.Call, in *api.AttachVolumeRequest) error {
	v, err := s.read(ctx, call)
	if err != nil {
		return err
	}
	vol := records.Find[ec2api.Volume](v.Snapshot, resource.Value(in.VolumeId))
	inst := records.Find[ec2api.Instance](v.Snapshot, resource.Value(in.InstanceId))
	if vol == nil || vol.Deleting || inst == nil || inst.State != ec2api.InstanceRunning {
		return nil
	}
	failure, err := s.attachFailure(ctx, vol, inst)
	if err != nil && !errors.Is(err, machinesapi.ErrNotFound) {
		return resource.StoreError(api.Service, err)
	}
	if failure != "" {
		return aws.Errorf("IncorrectState", "The host of instance %s %s. "+
			"Stop the instance, attach the volume, and start the instance on another host.", inst.ID, failure)
	}
	return nil
}

// attachFailure returns the failure of a check that the attachment depends on, or "".
func (s *Service) attachFailure(ctx context.Context, vol *ec2api.Volume, inst *ec2api.Instance) (string, error) {
	nodes, err := s.deps.Machines.Nodes(ctx)
	at := slices.IndexFunc(nodes, func(n machinesapi.Node) bool { return n.Name == inst.Host })
	if at < 0 || len(nodes[at].Failures()) == 0 {
		return "", err
	}
	node := nodes[at]
	machine, err := s.deps.Machines.Get(ctx, inst.Account, inst.ID)
	if err != nil {
		return "", err
	}
	disks, err := s.deps.Storage.Disks(ctx)
	if err != nil {
		return "", err
	}
	var checks []machinesapi.Check
	if machine.Driver == "container" {
		checks = append(checks, node.Check(machinesapi.WorkVolumes))
	}
	if !vol.Key.IsZero() {
		checks = append(checks, node.Check(machinesapi.WorkEncrypted))
	}
	if disk := disks.Volumes[vol.ID]; disk == nil || disk.Replicated {
		checks = append(checks, node.Check(machinesapi.WorkReplicated))
	}
	return machinesapi.FirstFailure(checks...), nil
}
