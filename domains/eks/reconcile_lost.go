package eks

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/appliance"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const (
	// hostGrace lets a host restart its agent without losing its nodes.
	hostGrace = 20 * time.Second
	// claimGrace replaces hostGrace for a node with a replicated volume, whose pod can run nowhere else meanwhile.
	claimGrace = 10 * time.Second
)

// unreachableFor returns for how long a machine, which may be nil, has been unreachable. Call it in every pass.
func (r *keeper) unreachableFor(m *machinesapi.Machine) time.Duration {
	if m == nil || !m.Unreachable {
		return 0
	}
	return r.await("unreachable " + m.Spec.Name)
}

// roomToReplace returns nil if count more machines like m could start now.
func (s *Service) roomToReplace(ctx context.Context, m *machinesapi.Machine, count int) error {
	spec := m.Spec
	spec.Name = ""
	spec.Ports = nil
	spec.Volumes = nil
	room, err := s.Machines.Fits(ctx, spec, count)
	if err == nil && room < count {
		return machinesapi.ErrNoCapacity
	}
	return err
}

// nodeLost reports whether a node is to be given up because of its machine or its host. A node with a replicated
// volume is given up even without room for a replacement, if another node could take its pods.
func (r *keeper) nodeLost(ctx context.Context, n *nodeState, all []*nodeState) bool {
	if n.machine == nil {
		return false
	}
	if r.lost(ctx, n.machine, hostGrace) {
		return true
	}
	if r.unreachableFor(n.machine) < claimGrace || !r.hasReplicatedVolume(ctx, n) {
		return false
	}
	takesPods := func(other *nodeState) bool { return other.Pod == "" && !other.doomed() && other.obstacle == nil }
	return slices.ContainsFunc(all, takesPods) || r.roomToReplace(ctx, n.machine, 1) == nil
}

func (r *keeper) hasReplicatedVolume(ctx context.Context, n *nodeState) bool {
	if len(n.Volumes) == 0 {
		return false
	}
	disks, err := r.Storage.Disks(ctx)
	if err != nil { // passes follow each other while the machine is unreachable
		return false
	}
	return slices.ContainsFunc(n.Volumes, func(mount machinesapi.VolumeMount) bool {
		return value(disks.Volumes[mount.Name]).Replicated
	})
}

// retireNode terminates a node's machine, which may be nil. On an unreachable host it first force-detaches the volumes.
// Other hosts can then blocklist that host and take the replicated ones immediately; local ones still wait for it.
func (r *keeper) retireNode(ctx context.Context, m *machinesapi.Machine) error {
	if !appliance.Gone(m) && m.State != machinesapi.ShuttingDown && m.Unreachable && len(m.Spec.Volumes) > 0 {
		spec := m.Spec
		spec.ForceDetach = mapped(spec.Volumes, func(mount machinesapi.VolumeMount) string { return mount.Name })
		spec.Volumes = nil
		if _, err := r.Machines.Ensure(ctx, m.Account, spec); err != nil {
			return err
		}
	}
	return r.fleet().Retire(ctx, m, false)
}

// givenUp reports whether a node's object and pods can be deleted. It does not wait until a machine on an unreachable
// host counts as terminated, since that would not prove that it has stopped.
func (n *nodeState) givenUp() bool {
	if !n.doomed() {
		return false
	}
	return appliance.Gone(n.machine) || n.machine.Unreachable && n.machine.State == machinesapi.ShuttingDown
}

// restoring reports whether a machine, which may be nil, has yet to start after a restore of the cloud.
func restoring(m *machinesapi.Machine) bool {
	return m != nil && !m.Restored.IsZero() && m.State == machinesapi.Pending && !m.Unreachable
}
