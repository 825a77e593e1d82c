package status

import (
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status/finding"
)

const (
	// A disk is slow if a synced write takes slowSyncSeconds, and slowFactor times as long as on other nodes.
	slowSyncSeconds = 0.1
	slowFactor      = 5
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
	return disk.SyncSeconds >= slowSyncSeconds && faster >= s.countStores().quorum()
}

func (s *ClusterStatus) slowDiskFindings(n NodeStatus) []finding.Finding {
	if n.Disk == nil || !s.IsSlowDisk(n.Node, *n.Disk) {
		return nil
	}
	return []finding.Finding{finding.Warningf("iostat -x 1",
		"the disk of %s is slow: a synced write takes %.0f ms, so other nodes lead its streams",
		n.Node, 1000*n.Disk.SyncSeconds)}
}
