package backup

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/logowner"
	"github.com/mulgadc/spinifex/foundation/state/tablestore/engine"
	"github.com/mulgadc/spinifex/foundation/state/tablestore/replica"
	"github.com/mulgadc/spinifex/runtime/tables"
)

// KubernetesLogPrefix precedes a cluster's ID in the name of its stream.
const KubernetesLogPrefix = "spinifex-log-eks-"

// describeLogGaps lists what a copy of the streams could not restore, because a log has lost records, as in a salvage.
// Call it before the copy, since a table log may be repaired in between. After other errors, the stream's snapshot
// decides whether the backup fails.
func describeLogGaps(ctx context.Context, conn *messaging.Conn, streams []string) (missing []string) {
	for _, store := range tables.Names() {
		client := tables.NewClient(store, rpc.Endpoint{Conn: conn}, clustersize.Size{}, nil)
		for index := range logowner.Count {
			copied := slices.Contains(streams, engine.StreamPrefix(store)+strconv.Itoa(index))
			if copied && replica.IsDamage(client.CheckRecords(ctx, index)) {
				missing = append(missing, "the tables of log "+engine.LogName(store, index)+
					": it has lost records; back up again once it is repaired")
			}
		}
	}
	for _, name := range streams {
		id, isKubernetes := strings.CutPrefix(name, KubernetesLogPrefix)
		if !isKubernetes {
			continue
		}
		stream, err := kvstore.FindStream(ctx, conn.JetStream(), name)
		if err == nil && stream.CachedInfo().State.NumDeleted > 0 {
			missing = append(missing, "the objects of Kubernetes cluster "+id+": its log has lost records")
		}
	}
	return missing
}
