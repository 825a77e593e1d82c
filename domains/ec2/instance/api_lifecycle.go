package instance

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// instancesPerChange leaves room in the batch for one interface write per instance.
const instancesPerChange = core.BatchSize / 2

// transition applies a request to all instances, or to none if one rejects it. A call that needs several batches is
// rehearsed first.
func (s *Service) transition(ctx context.Context, call *aws.Call, ids []string,
	do func(*change, *ec2api.Instance) error, others ...string) ([]api.InstanceStateChange, error) {
	if err := checkInstanceIDs(ids); err != nil {
		return nil, err
	}
	step := func(ids []string, outcome error) (*[]api.InstanceStateChange, error) {
		return update(ctx, s, call, func(c *change) (*[]api.InstanceStateChange, error) {
			var changes []api.InstanceStateChange
			for _, id := range ids {
				if err := ctx.Err(); err != nil {
					return nil, err
				}
				i, err := core.Edit[ec2api.Instance](c.Change, &id)
				if err != nil {
					return nil, err
				}
				previous := instanceState(i.State)
				if err := do(c, i); err != nil {
					return nil, err
				}
				c.Put(i)
				changes = append(changes, api.InstanceStateChange{
					InstanceId:    &id,
					PreviousState: previous,
					CurrentState:  instanceState(i.State),
				})
			}
			return &changes, outcome
		}, others...)
	}
	if len(ids) > instancesPerChange {
		if _, err := step(ids, core.ErrRehearsal); !errors.Is(err, core.ErrRehearsal) {
			return nil, err
		}
	}
	var all []api.InstanceStateChange
	for batch := range slices.Chunk(ids, instancesPerChange) {
		changes, err := step(batch, nil)
		if err != nil {
			return nil, err
		}
		all = append(all, *changes...)
	}
	return all, nil
}

func checkInstanceIDs(ids []string) error {
	switch {
	case len(ids) == 0:
		return core.InvalidCombination("No instances specified")
	case len(ids) > core.MaxIDsPerCall:
		return aws.Errorf("InvalidParameterValue", "A request can specify at most %d instances.", core.MaxIDsPerCall)
	}
	return nil
}

// StartInstances starts stopped instances, with new public addresses.
func (s *Service) StartInstances(ctx context.Context, call *aws.Call,
	in *api.StartInstancesRequest) (*api.StartInstancesResult, error) {
	for {
		out, err := s.tryStart(ctx, call, in)
		if !errors.Is(err, errGroupChanged) {
			return out, err
		}
	}
}

func (s *Service) tryStart(ctx context.Context, call *aws.Call,
	in *api.StartInstancesRequest) (*api.StartInstancesResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	if err := checkInstanceIDs(in.InstanceIds); err != nil {
		return nil, err
	}
	plans := map[string]*groupPlan{}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(in.InstanceIds))) {
		if i := records.Find[ec2api.Instance](v.Snapshot, id); i != nil && i.State == ec2api.InstanceStopped {
			if err := s.deps.Volumes.AuthorizeStart(ctx, call, v.storage, id); err != nil {
				return nil, err
			}
			if err := s.checkStart(ctx, v, *i, plans); err != nil {
				return nil, err
			}
		}
	}
	own := func(i *ec2api.Instance) bool { return slices.Contains(in.InstanceIds, i.ID) }
	start := func(c *change, i *ec2api.Instance) error {
		if err := plans[i.Options.Group.ID].verify(c.Records, own); err != nil {
			return err
		}
		return c.startInstance(i)
	}
	changes, err := s.transition(ctx, call, in.InstanceIds, start, ec2api.SystemAccount)
	return &api.StartInstancesResult{StartingInstances: changes}, err
}

// checkStart returns an error if no node can start an instance. plans has, by placement group, the instances that the
// same call starts.
func (s *Service) checkStart(ctx context.Context, v *view, i ec2api.Instance, plans map[string]*groupPlan) error {
	if err := useReservation(v.Snapshot, &i); err != nil {
		return err
	}
	spec := v.machineSpec(&i)
	spec.Stopped, spec.Force = false, false
	_, err := s.capacityFor(ctx, typeOf(&i), spec, 1)
	if err != nil || spec.Placement.Partition == "" {
		return err
	}
	group := i.Options.Group
	if plans[group.ID] == nil {
		if plans[group.ID], err = s.newGroupPlan(ctx, v.Account, group.ID); err != nil {
			return err
		}
	}
	fits, err := plans[group.ID].add(ctx, spec)
	if err == nil && !fits {
		return noCapacity("The %s placement group '%s' has no node left for %s.", group.Strategy, group.Name, i.ID)
	}
	return err
}

func (c *change) startInstance(i *ec2api.Instance) error {
	if active(i.State) {
		return nil
	}
	if err := requestStart(i, c.Now); err != nil {
		return err
	}
	if err := useReservation(c.Records, i); err != nil {
		return err
	}
	if records.First(c.Records, func(v *ec2api.Volume) bool {
		return volume.AttachedTo(i.ID)(v) && v.Attachment.Root && v.Attachment.State != api.AttachmentStatusDetaching
	}) == nil {
		return aws.Errorf("InvalidParameterValue",
			"Invalid value '%s' for instanceId. Instance does not have a volume attached at root (%s)",
			i.ID, i.RootDevice)
	}
	if !i.PublicIP {
		return nil
	}
	return c.changePrimary(i.ID, func(eni *ec2api.Interface) (err error) {
		eni.Addresses[0].Public, err = c.network.PickPublicIP(netip.Addr{})
		return err
	})
}

// StopInstances shuts instances down. Their volumes, private addresses and elastic IPs stay.
func (s *Service) StopInstances(ctx context.Context, call *aws.Call,
	in *api.StopInstancesRequest) (*api.StopInstancesResult, error) {
	if resource.Value(in.Hibernate) {
		return nil, aws.Errorf("UnsupportedHibernationConfiguration",
			"No instance can hibernate, whatever its HibernationOptions. Stop it without Hibernate.")
	}
	changes, err := s.transition(ctx, call, in.InstanceIds, func(c *change, i *ec2api.Instance) error {
		if err := checkStoppable(c.Records, i); err != nil {
			return err
		}
		return requestStop(i, resource.Value(in.Force) || resource.Value(in.SkipOsShutdown), c.Now)
	})
	return &api.StopInstancesResult{StoppingInstances: changes}, err
}

// RebootInstances reboots instances, which stay in the state running.
func (s *Service) RebootInstances(ctx context.Context, call *aws.Call,
	in *api.RebootInstancesRequest) (*core.None, error) {
	_, err := s.transition(ctx, call, in.InstanceIds,
		func(_ *change, i *ec2api.Instance) error { return requestReboot(i) })
	return &core.None{}, err
}

// TerminateInstances terminates instances. The instance loop releases their resources once their machines are gone.
func (s *Service) TerminateInstances(ctx context.Context, call *aws.Call,
	in *api.TerminateInstancesRequest) (*api.TerminateInstancesResult, error) {
	changes, err := s.transition(ctx, call, in.InstanceIds, func(c *change, i *ec2api.Instance) error {
		if core.FromAutoScaling(call) { // as on AWS, termination protection does not hold up a group
			terminate(i, userInitiated(), false, c.Now)
			return nil
		}
		return requestTermination(i, resource.Value(in.Force) || resource.Value(in.SkipOsShutdown), c.Now)
	})
	return &api.TerminateInstancesResult{TerminatingInstances: changes}, err
}

// terminateAll forcibly terminates instances, even protected ones.
func (s *Service) terminateAll(ctx context.Context, call *aws.Call, all []*ec2api.Instance,
	reason ec2api.StateReason) error {
	for batch := range slices.Chunk(all, instancesPerChange) {
		var ids []string
		for _, i := range batch {
			ids = append(ids, i.ID)
		}
		if _, err := s.transition(ctx, call, ids, func(c *change, i *ec2api.Instance) error {
			terminate(i, reason, true, c.Now)
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// RemoveInstances terminates the instances of a removed account, and returns how many are left.
func (s *Service) RemoveInstances(ctx context.Context, account string) (left int, err error) {
	call := &aws.Call{Account: account}
	v, err := s.read(ctx, call)
	if err != nil {
		return 0, err
	}
	live := slices.DeleteFunc(slices.Collect(records.Each[ec2api.Instance](v.Snapshot)),
		func(i *ec2api.Instance) bool { return i.State == ec2api.InstanceTerminated })
	return len(live), s.terminateAll(ctx, call, live, userInitiated())
}
