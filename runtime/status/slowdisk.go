package status

import (
	"slices"

	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status/finding"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

const (
	// SlowSyncSeconds is the least time of a synced write on a slow disk. It must also be slowFactor times as long as
	// on other nodes.
	SlowSyncSeconds = 0.1
	slowFactor      = 5
	// With synced writes of StallSeconds, the NATS server misses heartbeats and starts elections. It also stops reading
	// its routes, so that its node's reads time out, while the renewals of the node's leases can still succeed.
	StallSeconds = 1.0

	remedySlowDisk = "iostat -x 1"
)

// IsSlowDisk reports whether a node's disk is much slower than the disks of enough other nodes to form a majority.
// Only then can the store commit without waiting for it.
func (s *ClusterStatus) IsSlowDisk(name string, disk node.Disk) bool {
	faster := 0
	for _, n := range s.Nodes {
		canLead := n.Node != name && n.Up && n.Stuck == "" && n.ClockFault == "" && n.Disk != nil
		if canLead && n.Disk.SyncSeconds > 0 && slowFactor*n.Disk.SyncSeconds <= disk.SyncSeconds {
			faster++
		}
	}
	return disk.SyncSeconds >= SlowSyncSeconds && faster >= s.countStores().quorum()
}

// IsStalledDisk reports whether a node's disk is slow, and also too slow for its NATS server.
func (s *ClusterStatus) IsStalledDisk(name string, disk node.Disk) bool {
	return disk.SyncSeconds >= StallSeconds && s.IsSlowDisk(name, disk)
}

// CanPauseStore is CanSpareStore for a node that has not paused yet. Of several members with stalled disks, only the
// first by name may pause. Otherwise they would pause together, and each would then resume for the others.
func (s *ClusterStatus) CanPauseStore(name string) bool {
	hasPrecedence := func(n NodeStatus) bool {
		return n.Node < name && n.Disk != nil && s.IsStalledDisk(n.Node, *n.Disk)
	}
	return s.CanSpareStore(name) && !slices.ContainsFunc(s.Nodes, hasPrecedence)
}

// CanSpareStore reports whether all other members have just shown that they can write and hold leases. It does
// not know whether they are still copying a stream.
func (s *ClusterStatus) CanSpareStore(name string) bool {
	others := 0
	for _, n := range s.Nodes {
		if n.Node != name && n.Address != "" {
			responded := n.Up && !slices.Contains(s.Down, n.Node)
			canWrite := n.Stuck == "" && n.Disk != nil && !n.Disk.Full() && !slices.ContainsFunc(n.Damage, lacksCopy)
			if !responded || !canWrite || n.Drained || n.ClockFault != "" {
				return false
			}
			others++
		}
	}
	return others >= s.countStores().quorum()
}

func lacksCopy(r storecheck.Report) bool {
	return r.State == storecheck.Damaged || r.State == storecheck.Salvaged || r.State == storecheck.Rebuilding
}

func (s *ClusterStatus) slowDiskFindings(n NodeStatus) []finding.Finding {
	if n.Disk == nil || n.Disk.StorePaused || !s.IsSlowDisk(n.Node, *n.Disk) {
		return nil
	}
	return []finding.Finding{finding.Warningf(remedySlowDisk,
		"the disk of %s is slow: a synced write takes %.0f ms, so other nodes lead its streams",
		n.Node, 1000*n.Disk.SyncSeconds)}
}
