package daemon

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/all/domainapi"
	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/runtime/node"
)

// An agent in its own process writes claims and storage records like any client of the store, but its NATS account
// maps these writes to "<agentWritePrefix><host>.<bucket>.<key>". A daemon checks each one against
// machines.AgentRights and relays it to the store, and the store's response back. The agent does not notice the
// detour, so agents of earlier releases work unchanged.
const (
	agentWritePrefix  = "spinifex.agentwrite."
	agentWriteTimeout = 5 * time.Second
	// maxAgentWrite bounds one value in bytes. Records of volumes and claims have a few hundred.
	maxAgentWrite = 64 << 10
	// agentWriteBacklog bounds the messages that wait for a check. The agent retries those that are dropped.
	agentWriteBacklog = 4096

	operationHeader = "KV-Operation"
)

var (
	errStaleWrite      = errors.New("wrong last sequence")
	errIncompleteBatch = errors.New("the batch is incomplete")
)

// writesChecked lets a host's agent write the keys below each prefix, subject to a daemon's check.
func (t *table) writesChecked(host, bucket string, prefixes ...string) {
	for _, prefix := range prefixes {
		keys := bucket + "." + prefix + ">"
		t.asks(node.Link{Own: "$KV." + keys, Cloud: agentWritePrefix + host + "." + keys})
	}
}

// agentWrite is one message of an agent to the store.
type agentWrite struct {
	*nats.Msg
	host, bucket, key string
}

func parseAgentWrite(msg *nats.Msg) agentWrite {
	host, rest, _ := strings.Cut(strings.TrimPrefix(msg.Subject, agentWritePrefix), ".")
	bucket, key, _ := strings.Cut(rest, ".")
	return agentWrite{Msg: msg, host: host, bucket: bucket, key: key}
}

// value is nil for a deletion.
func (w agentWrite) value() []byte {
	if w.Header.Get(operationHeader) != "" {
		return nil
	}
	return append([]byte{}, w.Data...)
}

// agentGuard checks and forwards the writes of agents.
type agentGuard struct {
	*process
	fleet *machines.Service
}

func (p *process) guardAgentWrites(fleet *machines.Service) domainapi.Domain {
	return domainapi.Domain{Loops: []domainapi.Loop{{Name: "machines.agentwrites", Run: agentGuard{p, fleet}.run}}}
}

// run handles each write in one daemon. A batch has several messages, which a queue group would spread over the
// daemons. So every daemon collects them, and the one that gets the last message from the queue handles the batch.
func (g agentGuard) run(ctx context.Context) error {
	messages := make(chan *nats.Msg, agentWriteBacklog) // shared by both subscriptions, to keep the order
	everything, err := g.conn.Raw().ChanSubscribe(agentWritePrefix+">", messages)
	if err != nil {
		return fmt.Errorf("subscribe to the writes of agents: %w", err)
	}
	defer func() { _ = everything.Unsubscribe() }() // fails only when the connection is gone
	queue, err := g.conn.Raw().ChanQueueSubscribe(agentWritePrefix+">", "daemons", messages)
	if err != nil {
		return fmt.Errorf("subscribe to the writes of agents: %w", err)
	}
	defer func() { _ = queue.Unsubscribe() }()
	var checks errgroup.Group
	checks.SetLimit(parallelRequests)
	defer func() { _ = checks.Wait() }()
	open := map[string][]agentWrite{} // by host: an agent sends one batch at a time
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case msg := <-messages:
			w := parseAgentWrite(msg)
			switch last := msg.Reply != ""; {
			case !last && msg.Sub == everything && len(msg.Data) <= maxAgentWrite:
				open[w.host] = extendBatch(open[w.host], w)
			case last && msg.Sub == queue:
				batch := []agentWrite{w}
				if w.Header.Get(server.JSBatchId) != "" {
					batch = extendBatch(open[w.host], w)
					delete(open, w.host)
				}
				checks.Go(func() error {
					g.handle(ctx, w, batch)
					return nil
				})
			}
		}
	}
}

// extendBatch appends a message to its batch. It returns nil if an earlier message is missing.
func extendBatch(batch []agentWrite, w agentWrite) []agentWrite {
	if len(batch) > 0 && batch[0].Header.Get(server.JSBatchId) != w.Header.Get(server.JSBatchId) {
		batch = nil
	}
	if w.Header.Get(server.JSBatchSeq) != strconv.Itoa(len(batch)+1) || len(batch) == natskv.MaxBatch {
		return nil
	}
	return append(batch, w)
}

// handle forwards a batch, or responds with the JetStream error code that tells the agent's store client what to do.
func (g agentGuard) handle(ctx context.Context, last agentWrite, batch []agentWrite) {
	ctx, cancel := context.WithTimeout(ctx, agentWriteTimeout)
	defer cancel()
	err := g.check(ctx, batch)
	if err == nil {
		var ack *nats.Msg
		if ack, err = g.forward(ctx, batch); err == nil {
			_ = last.Respond(ack.Data) // otherwise the agent times out
			return
		}
		if !errors.Is(err, nats.ErrNoResponders) {
			// The write may still land. The agent times out too, and then finds out.
			g.log.Warn("an agent's write was not acknowledged", "node", last.host, "key", last.key, "error", err)
			return
		}
	}
	code := server.JSClusterNotAvailErr
	switch {
	case errors.Is(err, errStaleWrite):
		code = server.JSStreamWrongLastSequenceErrF
	case errors.Is(err, errIncompleteBatch):
		code = server.JSAtomicPublishIncompleteBatchErr
	case errors.Is(err, machines.ErrForbidden):
		code = server.JSNotEnabledForAccountErr
		g.log.Warn("refused an agent's write", "node", last.host, "error", err)
		g.refusals.record(auditlog.Event{
			Action: "UseNATS", Principal: "node/" + last.host, Code: "AccessDenied",
			Resources: []string{"nats:$KV." + batch[0].bucket + "." + batch[0].key},
		})
	}
	response, _ := json.Marshal(server.JSPubAckResponse{ // plain data
		Error: &server.ApiError{Code: 400, ErrCode: uint16(code), Description: err.Error()},
	})
	_ = last.Respond(response) // otherwise the agent times out
}

// check decides on a claim, or on a batch of storage records that ends with the scope's mark. Either is a
// compare-and-swap, so the store rejects it if what was checked here changes before it lands.
func (g agentGuard) check(ctx context.Context, batch []agentWrite) error {
	if len(batch) == 0 {
		return errIncompleteBatch
	}
	last := batch[len(batch)-1]
	for _, w := range batch {
		if w.bucket != last.bucket || len(w.Data) > maxAgentWrite {
			return fmt.Errorf("%w: malformed write of %s", machines.ErrForbidden, w.key)
		}
	}
	current, err := g.replaced(ctx, last)
	if err != nil {
		return err
	}
	rights, err := g.fleet.AgentRights(ctx, last.host)
	if err != nil {
		return err
	}
	switch {
	case last.bucket == kvstore.SyncBucket && len(batch) == 1:
		err = rights.CheckClaim(last.key, current, last.value())
	case last.bucket == machinesapi.Bucket && isStorageMark(last):
		for _, w := range batch[:len(batch)-1] {
			err = errors.Join(err, rights.CheckStorage(w.key, w.value()))
		}
	default:
		err = fmt.Errorf("%w: %s is neither a claim nor a change of storage records", machines.ErrForbidden, last.key)
	}
	if err != nil {
		// The rights may be newer than what the agent saw. Then it has lost a race, and decides again.
		if _, stale := g.replaced(ctx, last); stale != nil {
			return stale
		}
	}
	return err
}

// isStorageMark reports whether a write is the well-formed mark that ends a change of the storage scope (see package
// records). A malformed one would block every later change.
func isStorageMark(w agentWrite) bool {
	var mark struct {
		Version int      `json:"version"`
		Recent  []string `json:"recent"`
	}
	return w.key == machinesapi.StorageScope+".mark" && json.Unmarshal(w.value(), &mark) == nil && mark.Version == 1
}

// replaced returns the value that a compare-and-swap would replace, nil if the key is absent.
func (g agentGuard) replaced(ctx context.Context, w agentWrite) ([]byte, error) {
	expected, err := strconv.ParseUint(w.Header.Get(jetstream.ExpectedLastSubjSeqHeader), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("%w: the write of %s is not a compare-and-swap", machines.ErrForbidden, w.key)
	}
	bucket := g.sync
	if w.bucket == machinesapi.Bucket {
		bucket = g.bucket(machinesapi.Bucket)
	}
	// For an absent key the agent names a delete marker. That must not be a revision that is yet to be written.
	latest, err := bucket.Sequence(ctx)
	if err != nil {
		return nil, err
	}
	e, err := bucket.Get(ctx, w.key)
	switch absent := errors.Is(err, kvstore.ErrNotFound); {
	case absent && expected <= latest && w.value() != nil:
		return nil, nil
	case absent || err == nil && e.Rev != expected:
		return nil, errStaleWrite
	}
	return append([]byte{}, e.Value...), err
}

// forward sends a batch to the store with only the headers that were checked, and returns the store's response.
func (g agentGuard) forward(ctx context.Context, batch []agentWrite) (*nats.Msg, error) {
	id := rand.Text()
	messages := make([]*nats.Msg, len(batch))
	for i, w := range batch {
		msg := nats.NewMsg("$KV." + w.bucket + "." + w.key)
		msg.Data = w.value()
		if msg.Data == nil {
			msg.Header.Set(operationHeader, "DEL")
		}
		if len(batch) > 1 {
			msg.Header.Set(server.JSBatchId, id)
			msg.Header.Set(server.JSBatchSeq, strconv.Itoa(i+1))
		}
		messages[i] = msg
	}
	end := len(batch) - 1
	for _, msg := range messages[:end] {
		if err := g.conn.Raw().PublishMsg(msg); err != nil {
			return nil, err
		}
	}
	last := messages[end]
	last.Header.Set(jetstream.ExpectedLastSubjSeqHeader, batch[end].Header.Get(jetstream.ExpectedLastSubjSeqHeader))
	if len(batch) > 1 {
		last.Header.Set(server.JSBatchCommit, "1")
	}
	return g.conn.Raw().RequestMsgWithContext(ctx, last)
}
