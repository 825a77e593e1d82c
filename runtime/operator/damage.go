package operator

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/node"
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
func (s *ClusterStatus) damageFindings() []Finding {
	var found []Finding
	for _, n := range s.Nodes {
		for _, r := range n.Damage {
			f := Finding{Fault: true, Remedy: remedyAudit}
			subject := fmt.Sprintf("the copy of %s on %s", r.Stream, n.Node)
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

// CheckBackupSource returns an error if a backup of the running cloud would read a copy that is known to be damaged.
func CheckBackupSource(ctx context.Context, cfg *config.Config, conn *messaging.Conn) error {
	status, err := InspectCluster(ctx, cfg, conn)
	if err != nil {
		return err
	}
	for _, b := range status.Buckets {
		for _, name := range b.Damaged {
			if len(b.Copies) == 0 || name == b.Leader {
				return fmt.Errorf("the copy of %s on %s is damaged, so a backup would lack records: "+
					"see spinifex doctor", b.Bucket, name)
			}
		}
	}
	return nil
}

// Loss describes the records that Salvage drops from one stream.
type Loss = storecheck.Loss

// Salvage drops the damaged records from the store of this node, which must be stopped. Without apply it only lists
// them.
func Salvage(ctx context.Context, cfg *config.Config, apply bool) ([]Loss, error) {
	if _, err := os.Stat(cfg.Node.DataDir); err != nil {
		return nil, noCloudDataError(cfg.Node.DataDir, err)
	}
	data, state, err := OpenStoppedNode(cfg, "bucket salvage")
	if err != nil {
		return nil, err
	}
	defer data.Close()
	return node.Store(data, usesClusterStore(data, state)).Salvage(ctx, apply)
}
