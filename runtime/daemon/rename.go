package daemon

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
)

// checkRename refuses a new name for a node whose machines or volumes are recorded under its former name: no agent
// would run them any more. nodeID identifies the data directory.
func checkRename(ctx context.Context, bucket func(string) *kvstore.Bucket, name, nodeID string) error {
	former, err := cluster.FormerName(ctx, bucket(messaging.NodesBucket), name, nodeID)
	if former == "" || err != nil {
		return err
	}
	held, err := machines.HeldBy(ctx, bucket(machinesapi.Bucket), former)
	if len(held) == 0 || err != nil {
		return err
	}
	return fmt.Errorf("node.name = %q: a node with machines or volumes cannot be renamed: "+
		"this node has %d as %s, such as %s; set node.name = %q", name, len(held), former, held[0], former)
}

// refuseRename is checkRename at the start of a daemon. A member of a cluster cannot change its name in any case.
func (p *process) refuseRename(ctx context.Context) error {
	if !p.runs(node.RoleDaemon) || p.member.state != nil {
		return nil
	}
	return p.retry(ctx, "cannot look up the node's former name yet", func(ctx context.Context) error {
		return checkRename(ctx, p.bucket, p.cfg.Node.Name, p.data.NodeID())
	})
}
