package nodename

import (
	"context"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

// ErrRenamed is returned by CheckRename.
var ErrRenamed = errors.New("a node with machines or volumes cannot be renamed")

// CheckRename rejects a new name for a node whose machines or volumes are recorded under its former name, because no
// agent would run them any more. nodeID identifies the data directory.
func CheckRename(ctx context.Context, bucket func(string) *kvstore.Bucket, name, nodeID string) error {
	former, err := cluster.FormerName(ctx, bucket(messaging.NodesBucket), name, nodeID)
	if former == "" || err != nil {
		return err
	}
	held, err := machines.HeldBy(ctx, bucket(machinesapi.Bucket), former)
	if len(held) == 0 || err != nil {
		return err
	}
	return fmt.Errorf("node.name = %q: %w: this node has %d as %s, such as %s; set node.name = %q",
		name, ErrRenamed, len(held), former, held[0], former)
}
