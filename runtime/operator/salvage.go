package operator

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudwatch/series"
	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/state/tablestore/engine"
	"github.com/mulgadc/spinifex/runtime/backup"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/storecheck"
	"github.com/mulgadc/spinifex/runtime/tables"
)

// Loss describes the records that Salvage drops from one stream.
type Loss = storecheck.Loss

const raftLogRemedy = "start all nodes, and if this one keeps waiting, follow the remedy in its log"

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
	noPoints, err := series.EmptyRecord()
	if err != nil {
		return nil, err
	}
	store := node.Store(data, cluster.UsesClusterStore(data, state))
	unrepairable, err := store.StreamsWithDamagedRaftLogs()
	if err != nil {
		return nil, err
	}
	placeholders := map[string]string{queuelog.StreamPrefix: queuelog.DroppedRecord, series.LogStream: string(noPoints)}
	for _, name := range tables.Names() {
		placeholders[engine.StreamPrefix(name)] = "" // their records are chained by hashes
	}
	losses, err := store.Salvage(ctx, storecheck.SalvageOptions{Apply: apply, Placeholders: placeholders})
	if err == nil && len(losses) == 0 && len(unrepairable) > 0 {
		return nil, fmt.Errorf("only the Raft logs of %s are damaged, which a salvage cannot repair: %s",
			strings.Join(unrepairable, ", "), raftLogRemedy)
	}
	for i := range losses {
		losses[i].Effect = describeEffect(losses[i].Stream)
		if slices.Contains(unrepairable, losses[i].Stream) {
			losses[i].Effect = "its Raft log is damaged too, so the salvaged copy cannot serve: " + raftLogRemedy
		}
	}
	return losses, err
}

// describeEffect explains the loss of a log's records, which have no keys that an operator could check.
func describeEffect(stream string) string {
	switch {
	case strings.HasPrefix(stream, queuelog.StreamPrefix):
		return "the messages in these records are lost, and deleted, purged or moved messages may return"
	case stream == series.LogStream:
		return "the data points in these records may be lost"
	case backup.HasTables([]string{stream}):
		return "writes at the very end of the log are lost; " +
			"earlier ones are recovered from a node's view, so do not delete tables/; " +
			"if no view has these records, all of the log's data is unavailable until you restore the cloud"
	case strings.HasPrefix(stream, backup.KubernetesLogPrefix):
		return "this Kubernetes cluster may not start again until you restore the cloud"
	}
	return ""
}
