package operator

import (
	"context"
	"os"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// Loss describes the records that Salvage drops from one stream.
type Loss = storecheck.Loss

// Salvage drops the damaged records from the store of this node, which must be stopped. Without apply it only lists
// them.
func Salvage(ctx context.Context, cfg *config.Config, apply bool) ([]Loss, error) {
	if _, err := os.Stat(cfg.Node.DataDir); err != nil {
		return nil, cluster.NoCloudDataError(cfg.Node.DataDir, err)
	}
	data, state, err := cluster.OpenStoppedNode(cfg, "bucket salvage")
	if err != nil {
		return nil, err
	}
	defer data.Close()
	return node.Store(data, cluster.UsesClusterStore(data, state)).Salvage(ctx, apply)
}
