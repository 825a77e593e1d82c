package status

import (
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/status/finding"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// markDamage updates the audit of a bucket with the damage that a node reports for its copy.
func markDamage(b *kvstore.BucketReport, n *NodeStatus) {
	for _, r := range n.Damage {
		if r.Stream != b.Stream() {
			continue
		}
		switch r.State {
		case storecheck.Rebuilding:
			b.Mark(n.Node, kvstore.Copying)
		case storecheck.Damaged:
			b.MarkDamaged(n.Node)
		}
	}
}

// damagedNodes returns the nodes that still have a damaged copy.
func (s *ClusterStatus) damagedNodes() []string {
	var names []string
	for _, n := range s.Nodes {
		for _, r := range n.Damage {
			if r.State == storecheck.Damaged {
				names = append(names, n.Node)
				break
			}
		}
	}
	return names
}

// damageFindings reports damaged copies of streams. It also warns about repaired ones, which suggest a failing disk.
func (s *ClusterStatus) damageFindings() []finding.Finding {
	var found []finding.Finding
	for _, n := range s.Nodes {
		for _, r := range n.Damage {
			f := finding.Finding{Fault: true, Remedy: finding.RemedyAudit}
			subject := fmt.Sprintf("the copy of %s on %s", r.Stream, n.Node)
			if r.Stream == storecheck.StreamList {
				subject = "the list of streams on " + n.Node
				f.Remedy = "start all nodes"
			}
			switch r.State {
			case storecheck.Repaired:
				f.Fault = false
				f.What = fmt.Sprintf("%s was found damaged at %s and has been rebuilt: check that node's disk",
					subject, r.Found.Format(time.RFC3339))
				f.Remedy = fmt.Sprintf("delete %s on %s", r.Path, n.Node)
			case storecheck.Rebuilding:
				f.What = fmt.Sprintf("%s was damaged and is being rebuilt: %s", subject, r.Detail)
			case storecheck.Unverified:
				f.What = fmt.Sprintf("%s could not be verified: %s", subject, r.Detail)
				f.Remedy = fmt.Sprintf("check %s on %s", r.Path, n.Node)
			default:
				f.What = fmt.Sprintf("%s is damaged: %s", subject, r.Detail)
				f.Remedy = "stop the node, then restore a backup or run spinifex bucket salvage"
				if s.Declared > 1 && len(s.Nodes) > 1 {
					f.Remedy = "start all nodes: the copy is rebuilt once a majority of nodes has an intact one"
				}
			}
			found = append(found, f)
		}
	}
	return found
}
