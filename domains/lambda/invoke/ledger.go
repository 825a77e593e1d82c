package invoke

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// Bucket has the nodes' shares of reserved concurrency and their heartbeats.
const Bucket = "spinifex-lambda-shares"

const (
	// sharesPrefix begins "shares.<account>.<function>", which has the holdings of a function.
	sharesPrefix = "shares."
	// heartbeatPrefix begins "heartbeat.<node>", which has the node's sessionID.
	heartbeatPrefix = "heartbeat."
)

var errSuperseded = errors.New("a later request of the node has changed its share")

// holdings are the shares of one function, by node.
type holdings map[string]holding

// holding is one node's share of a function's reserved concurrency.
type holding struct {
	Session sessionID `json:"session"`
	// Sequence is that of the request that wrote the holding.
	Sequence uint64 `json:"sequence"`
	Count    int    `json:"count"`
	// Timeout is the longest timeout of the invocations that use the share.
	Timeout time.Duration `json:"timeout"`
}

// shareRequest replaces a node's share with one between Keep and Want, as far as Limit allows.
type shareRequest struct {
	Function functionKey `json:"function"`
	Session  sessionID   `json:"session"`
	Sequence uint64      `json:"sequence"`
	Limit    int         `json:"limit"`
	// Keep is granted even beyond Limit, because so many invocations are running.
	Keep    int           `json:"keep"`
	Want    int           `json:"want"`
	Timeout time.Duration `json:"timeout"`
	// Force writes even an unchanged share, so that an earlier request that is still on its way is rejected.
	Force bool `json:"force,omitzero"`
}

type shareAnswer struct {
	Count int `json:"count"`
	// Fits is true if all shares together are within the limit.
	Fits bool `json:"fits,omitzero"`
	// Holders are the other nodes with a share.
	Holders []string `json:"holders,omitzero"`
}

// apply changes the holdings as a node requests, and reports whether they must be written.
func (h holdings) apply(node string, request shareRequest) (answer shareAnswer, changed bool, err error) {
	before, held := h[node]
	if before.Session.Process == request.Session.Process && before.Sequence > request.Sequence {
		return answer, false, errSuperseded
	}
	others := 0
	for name, other := range h {
		if name != node {
			others += other.Count
			answer.Holders = append(answer.Holders, name)
		}
	}
	slices.Sort(answer.Holders)
	answer.Count = max(request.Keep, min(request.Want, request.Limit-others), 0)
	answer.Fits = others+answer.Count <= request.Limit
	if answer.Count == 0 {
		delete(h, node)
		return answer, held, nil
	}
	after := holding{Session: request.Session, Sequence: before.Sequence, Count: answer.Count, Timeout: request.Timeout}
	if after == before && !request.Force {
		return answer, false, nil
	}
	after.Sequence = request.Sequence
	h[node] = after
	return answer, true, nil
}

// shareLedger divides reserved concurrency among the nodes.
type shareLedger interface {
	update(ctx context.Context, node string, request shareRequest) (shareAnswer, error)
	beat(ctx context.Context, node string, id sessionID) error
}

// storedLedger is the ledger in a daemon. Every change is a compare-and-swap, so it needs no leader.
type storedLedger struct {
	bucket *kvstore.Bucket
	// enabled reports whether the bucket's format may be written.
	enabled func() bool
}

func (l storedLedger) update(ctx context.Context, node string, request shareRequest) (shareAnswer, error) {
	key := sharesPrefix + request.Function.Account + "." + request.Function.Function
	if strings.Count(key, ".") != 2 || !l.enabled() {
		return shareAnswer{}, fmt.Errorf("cannot store shares under %q", key)
	}
	for {
		entry, err := l.bucket.Get(ctx, key)
		if err != nil && !errors.Is(err, kvstore.ErrNotFound) {
			return shareAnswer{}, err
		}
		current := holdings{}
		if err == nil {
			if err := json.Unmarshal(entry.Value, &current); err != nil {
				return shareAnswer{}, fmt.Errorf("decode %s: %w", key, err)
			}
		}
		answer, changed, err := current.apply(node, request)
		if err != nil || !changed {
			return answer, err
		}
		if err := current.write(ctx, l.bucket, key, entry.Rev); !errors.Is(err, kvstore.ErrConflict) {
			return answer, err
		}
	}
}

// writer is a bucket, or a leader's fence on it.
type writer interface {
	Update(ctx context.Context, key string, value []byte, revision uint64) (uint64, error)
	DeleteAt(ctx context.Context, key string, revision uint64) error
}

func (h holdings) write(ctx context.Context, to writer, key string, revision uint64) error {
	if len(h) == 0 {
		return to.DeleteAt(ctx, key, revision)
	}
	encoded, err := json.Marshal(h)
	if err != nil {
		return err
	}
	_, err = to.Update(ctx, key, encoded, revision)
	return err
}

func (l storedLedger) beat(ctx context.Context, node string, id sessionID) error {
	if !l.enabled() {
		return errors.New("the cloud's storage format has no functions yet")
	}
	encoded, err := json.Marshal(id)
	if err != nil {
		return err
	}
	_, err = l.bucket.Put(ctx, heartbeatPrefix+node, encoded)
	return err
}

var updateShareCall = rpc.Method[shareRequest, shareAnswer]{
	Subject:  "spinifex.lambda.share",
	Route:    rpc.FromNode,
	From:     []rpc.Role{rpc.Agent},
	Request:  rpc.JSON[shareRequest]{},
	Response: rpc.Envelope[shareAnswer]{Field: "share"},
	Parallel: 64,
	Timeout:  ledgerTimeout,
}

var heartbeatCall = rpc.Method[sessionID, rpc.None]{
	Subject:  "spinifex.lambda.heartbeat",
	Route:    rpc.FromNode,
	From:     []rpc.Role{rpc.Agent},
	Request:  rpc.JSON[sessionID]{},
	Response: rpc.ErrorText{},
	Parallel: 16,
	Timeout:  ledgerTimeout,
}

// remoteLedger is the ledger of an agent without a daemon. NATS vouches for the node's name.
type remoteLedger struct{ endpoint rpc.Endpoint }

func (l remoteLedger) update(ctx context.Context, _ string, request shareRequest) (shareAnswer, error) {
	return updateShareCall.Call(ctx, l.endpoint, request)
}

func (l remoteLedger) beat(ctx context.Context, _ string, id sessionID) error {
	_, err := heartbeatCall.Call(ctx, l.endpoint, id)
	return err
}
