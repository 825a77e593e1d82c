package instance

import (
	"context"
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// RemainingInstances lists the instances that still depend on a drained node. It is a domainapi.DrainReporter.
func (s *Service) RemainingInstances(ctx context.Context, node string) ([]domainapi.Remaining, error) {
	machines, err := s.deps.Machines.List(ctx, machineOwner)
	if err != nil {
		return nil, fmt.Errorf("list the machines of instances: %w", err)
	}
	var remaining []domainapi.Remaining
	for _, m := range machines {
		left := m.From == node && !m.Unreachable
		if m.State.AtRest() || m.Node != node && !left {
			continue
		}
		r := domainapi.Remaining{Kind: "instance", ID: m.Spec.Name, Account: m.Account}
		if left {
			r.State = domainapi.DrainMoving
			r.Detail = strings.TrimSuffix("starting on node "+m.Node+": "+m.Message, ": ")
		} else {
			r.Machine = m.Spec.Name
			r.State, r.Detail = drainState(m)
		}
		remaining = append(remaining, r)
	}
	return remaining, nil
}

// drainState returns what a drain does with an instance whose machine is on the node, and why.
func drainState(m *machinesapi.Machine) (domainapi.DrainState, string) {
	const stopAndStart = "; stop and start the instance to move it"
	switch {
	case m.Blocked != "":
		return domainapi.DrainStays, "cannot move: " + m.Blocked
	case m.Moving:
		return domainapi.DrainMoving, "restarting on another node"
	case m.Unreachable:
		return domainapi.DrainStays, "the node is unreachable"
	case m.Spec.Stopped || retired(m):
		return domainapi.DrainMoving, "shutting down"
	case m.Recoverable:
		return domainapi.DrainStays, "recovers elsewhere after the node stops; --restart-instances moves it now"
	case !m.Spec.Placement.Recover:
		return domainapi.DrainStays, "automatic recovery is disabled" + stopAndStart
	}
	return domainapi.DrainStays, "has a volume that is not replicated" + stopAndStart
}
