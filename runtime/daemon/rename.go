package daemon

import (
	"context"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
)

var errRenamed = errors.New("a node with machines or volumes cannot be renamed")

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
	return fmt.Errorf("node.name = %q: %w: this node has %d as %s, such as %s; set node.name = %q",
		name, errRenamed, len(held), former, held[0], former)
}

// reportRename is checkRename at the start of a daemon. The start continues, because the name follows the host name by
// default, and a new host name must not take the whole cloud down. A member of a cluster cannot change its name.
func (p *process) reportRename(ctx context.Context) error {
	if !p.runs(node.RoleDaemon) || p.member.state != nil {
		return nil
	}
	err := p.retry(ctx, "cannot look up the node's former name yet", func(ctx context.Context) error {
		return checkRename(ctx, p.bucket, p.cfg.Node.Name, p.data.NodeID())
	})
	if errors.Is(err, errRenamed) {
		p.log.Error("machines and volumes are unavailable until the node has its former name again", "error", err)
		return nil
	}
	return err
}
