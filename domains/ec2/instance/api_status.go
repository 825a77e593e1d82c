package instance

import (
	"context"
	"encoding/base64"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// statusChecks returns the system and instance status checks.
func statusChecks(i *ec2api.Instance, m *machinesapi.Machine) (system, instance *api.InstanceStatusSummary) {
	check := func(status, reachability string) *api.InstanceStatusSummary {
		return &api.InstanceStatusSummary{
			Status:  &status,
			Details: []api.InstanceStatusDetails{{Name: new("reachability"), Status: &reachability}},
		}
	}
	passed, failed := check("ok", "passed"), check("impaired", "failed")
	switch {
	case i.State != ec2api.InstanceRunning:
		skipped := &api.InstanceStatusSummary{Status: new("not-applicable")}
		return skipped, skipped
	case m == nil || m.Unreachable || m.State == machinesapi.Pending: // Pending is a move or a recovery
		return failed, failed
	case m.Health == machinesapi.Healthy:
		return passed, passed
	case m.Health == machinesapi.Initializing:
		return passed, check("initializing", "initializing")
	}
	return passed, failed
}

// DescribeInstanceStatus reports the status checks of running instances, from the current state of their machines.
func (s *Service) DescribeInstanceStatus(ctx context.Context, call *aws.Call,
	in *api.DescribeInstanceStatusRequest) (*api.DescribeInstanceStatusResult, error) {
	if len(in.InstanceIds) > 0 && in.MaxResults != nil {
		return nil, core.InvalidCombination("The parameter instanceIdsSet cannot be used with the parameter maxResults")
	}
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	named, err := v.namedInstances(in.InstanceIds)
	if err != nil {
		return nil, err
	}
	machines, err := s.machinesByName(ctx)
	if err != nil {
		return nil, machineError(err)
	}
	all := []api.InstanceStatus{}
	for _, i := range named {
		if i.State == ec2api.InstanceRunning || resource.Value(in.IncludeAllInstances) {
			system, own := statusChecks(i, machines[i.ID])
			all = append(all, api.InstanceStatus{
				InstanceId:         new(i.ID),
				AvailabilityZone:   new(i.Zone),
				AvailabilityZoneId: new(i.ZoneID),
				InstanceState:      instanceState(i.State),
				SystemStatus:       system,
				InstanceStatus:     own,
			})
		}
	}
	l := resource.Listing[api.InstanceStatus]{
		Operation: api.OpDescribeInstanceStatus,
		ID:        func(i *api.InstanceStatus) string { return *i.InstanceId },
		Members: `availability-zone=AvailabilityZone availability-zone-id=AvailabilityZoneId event.code=Events.Code
			event.description=Events.Description event.instance-event-id=Events.InstanceEventId
			event.not-after=Events.NotAfter event.not-before=Events.NotBefore instance-state-code=InstanceState.Code
			instance-state-name=InstanceState.Name instance-status.reachability=InstanceStatus.Details.Status
			instance-status.status=InstanceStatus.Status system-status.reachability=SystemStatus.Details.Status
			system-status.status=SystemStatus.Status`,
	}
	query := core.Query{Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.List(s.deps.Sealer, call, l, query, all)
	return &api.DescribeInstanceStatusResult{InstanceStatuses: page, NextToken: next}, err
}

// GetConsoleOutput returns the last 64 KiB of an instance's console. The output is always the latest.
func (s *Service) GetConsoleOutput(ctx context.Context, call *aws.Call,
	in *api.GetConsoleOutputRequest) (*api.GetConsoleOutputResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	i, err := core.Find[ec2api.Instance](v.Snapshot, in.InstanceId)
	if err != nil {
		return nil, err
	}
	out := &api.GetConsoleOutputResult{InstanceId: new(i.ID), Timestamp: new(time.Now().UTC())}
	if i.State == ec2api.InstanceTerminated {
		return out, nil
	}
	log, err := s.deps.Machines.Console(ctx, call.Account, i.ID)
	if err != nil && !errors.Is(err, machinesapi.ErrNotFound) {
		return nil, machineError(err)
	}
	out.Output = core.OptionalString(base64.StdEncoding.EncodeToString(log))
	return out, nil
}
