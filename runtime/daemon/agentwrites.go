package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/writeguard"
	"github.com/mulgadc/spinifex/runtime/node"
)

// writesChecked lets a host's agent write the keys below each prefix, subject to guardAgentWrites.
func (t *table) writesChecked(host, bucket string, prefixes ...string) {
	for _, prefix := range prefixes {
		t.asks(node.Link{Own: "$KV." + bucket + "." + prefix + ">", Cloud: writeguard.Subject(host, bucket, prefix+">")})
	}
}

// guardAgentWrites checks what agents in their own processes write to claims and storage records.
func (p *process) guardAgentWrites(fleet *machines.Service) domainapi.Domain {
	guard := &writeguard.Guard{
		Conn: p.conn.Raw(), Log: p.log,
		Bucket: func(name string) *kvstore.Bucket {
			if name == kvstore.SyncBucket {
				return p.sync
			}
			return p.bucket(machinesapi.Bucket)
		},
		Check: func(ctx context.Context, r writeguard.Request) error {
			rights, err := fleet.AgentRights(ctx, r.Client)
			if err != nil {
				return err
			}
			if err := checkAgentWrite(rights, r); err != nil {
				return fmt.Errorf("%w: %w", writeguard.ErrForbidden, err)
			}
			return nil
		},
		Refused: func(host, subject string) {
			p.refusals.record(auditlog.Event{
				Action: "UseNATS", Principal: "node/" + host, Code: "AccessDenied",
				Resources: []string{"nats:" + subject},
			})
		},
	}
	return domainapi.Domain{Loops: []domainapi.Loop{{Name: "machines.agentwrites", Run: guard.Run}}}
}

// checkAgentWrite decides on one claim, or on a batch of storage records. The batch ends with a compare-and-swap of
// the scope's mark, so it lands only if no storage record has changed since the check.
func checkAgentWrite(rights machines.AgentRights, r writeguard.Request) error {
	earlier, last := r.Writes[:len(r.Writes)-1], r.Writes[len(r.Writes)-1]
	if r.Bucket == kvstore.SyncBucket && len(earlier) == 0 {
		return rights.CheckClaim(last.Key, r.Replaced, last.Value)
	}
	if r.Bucket != machinesapi.Bucket || !isStorageMark(last) {
		return fmt.Errorf("%s is neither a claim nor a change of storage records", last.Key)
	}
	var err error
	for _, w := range earlier {
		err = errors.Join(err, rights.CheckStorage(w.Key, w.Value))
	}
	return err
}

// isStorageMark reports whether a write is the well-formed mark that ends a change of the storage scope (see package
// records). A malformed one would block every later change.
func isStorageMark(w writeguard.Write) bool {
	var mark struct {
		Version int      `json:"version"`
		Recent  []string `json:"recent"`
	}
	return w.Key == machinesapi.StorageScope+".mark" && json.Unmarshal(w.Value, &mark) == nil && mark.Version == 1
}
