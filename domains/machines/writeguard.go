package machines

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/writeguard"
)

// allowGuardedWrite routes an agent's writes of the keys below a prefix through GuardAgentWrites.
func allowGuardedWrite(r *rpc.Rights, bucket, prefix string) {
	keys := prefix + ">"
	r.AllowLinks(rpc.Link{Own: "$KV." + bucket + "." + keys, Cloud: writeguard.Subject(r.Node, bucket, keys)})
}

// GuardAgentWrites returns the loop that checks what agents in separate processes write to claims and storage records.
// audit receives an event for each refused write.
func (s *Service) GuardAgentWrites(audit func(auditlog.Event)) domainapi.Domain {
	guard := &writeguard.Guard{
		Conn: s.host.RPC.Conn.Raw(),
		Log:  s.host.Log,
		Bucket: func(name string) *kvstore.Bucket {
			if name == kvstore.SyncBucket {
				return s.deps.Locks
			}
			return s.host.Bucket(machinesapi.Bucket)
		},
		Check: func(ctx context.Context, request writeguard.Request) error {
			rights, err := s.AgentRights(ctx, request.Client)
			if err != nil {
				return err
			}
			if err := checkAgentWrite(rights, request); err != nil {
				return fmt.Errorf("%w: %w", writeguard.ErrForbidden, err)
			}
			return nil
		},
		Refused: func(node, subject string) {
			audit(auditlog.Event{
				Action:    "UseNATS",
				Principal: "node/" + node,
				Code:      "AccessDenied",
				Resources: []string{"nats:" + subject},
			})
		},
	}
	return domainapi.Domain{Loops: []domainapi.Loop{{Name: "machines.agentwrites", Run: guard.Run}}}
}

// checkAgentWrite checks one claim, or a batch of storage records. The batch ends with a compare-and-swap of the
// scope's mark, so it is stored only if no storage record has changed since the check.
func checkAgentWrite(rights AgentRights, request writeguard.Request) error {
	earlier := request.Writes[:len(request.Writes)-1]
	last := request.Writes[len(request.Writes)-1]
	if request.Bucket == kvstore.SyncBucket && len(earlier) == 0 {
		return rights.CheckClaim(last.Key, request.Replaced, last.Value)
	}
	if request.Bucket != machinesapi.Bucket || !isStorageMark(last) {
		return fmt.Errorf("%s is neither a claim nor a change of storage records", last.Key)
	}
	var err error
	for _, write := range earlier {
		err = errors.Join(err, rights.CheckStorage(write.Key, write.Value))
	}
	return err
}

// isStorageMark reports whether a write is the well-formed mark that ends a change of the storage scope (see package
// records). A malformed one would block every later change.
func isStorageMark(write writeguard.Write) bool {
	var mark struct {
		Version int      `json:"version"`
		Recent  []string `json:"recent"`
	}
	if write.Key != machinesapi.StorageScope+".mark" || json.Unmarshal(write.Value, &mark) != nil {
		return false
	}
	return mark.Version == 1
}
