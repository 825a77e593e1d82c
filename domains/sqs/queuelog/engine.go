package queuelog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/logowner"
)

// service names the streams and subjects.
const service = "sqs"

// StreamPrefix begins the names of the logs' streams.
const StreamPrefix = "spinifex-log-" + service + "-"

// Engine is a daemon's access to the messages of all queues. It is safe for concurrent use.
type Engine struct {
	sealer *seal.Sealer
	tokens tokens
	logger *slog.Logger
	logs   [logowner.Count]*logSlot
	set    *logowner.Set
	// diskFull and hasRoom may be nil.
	diskFull func() bool
	hasRoom  func(account string, bytes int) bool
	// hasRoomForDelivery may be nil too.
	hasRoomForDelivery func(account string, bytes int) bool
	// unrationed has the IDs of the queues that only diskFull stops.
	unrationed []string

	// These are unset in a standalone engine.
	streams    *kvstore.Logs
	leases     *kvsync.LeaseGroup
	rpc        rpc.Endpoint
	clock      *cloudtime.Clock
	accounting quotaapi.Accounting

	followersMu sync.RWMutex
	followers   map[*func(string)]string
}

// logSlot is what a daemon knows about one log.
type logSlot struct {
	*logowner.Log
	owner atomic.Pointer[owner] // nil unless this daemon serves the log
}

// New returns a daemon's engine. It does no I/O.
func New(host domainapi.Host, leases *kvsync.LeaseGroup, size clustersize.Size) (*Engine, error) {
	streams := newStreams(host.RPC.Conn, size)
	e, err := newEngine(host.Sealer, host.Log, logowner.NewSet(service, streams, host.RPC))
	if err != nil {
		return nil, err
	}
	e.streams = streams
	e.leases = leases
	e.rpc = host.RPC
	e.clock = host.Clock
	e.accounting = host.Accounting
	return e, nil
}

// newStreams sets no size limit, because a full stream would also refuse the deletes that free it.
func newStreams(conn *messaging.Conn, size clustersize.Size) *kvstore.Logs {
	return kvstore.NewLogs(conn.JetStream(), size, service, -1)
}

// NewStandalone returns an engine without NATS, which serves calls while RunStandalone runs. See queuelogtest.
func NewStandalone(sealer *seal.Sealer, logger *slog.Logger) (*Engine, error) {
	return newEngine(sealer, logger, logowner.NewSet(service, nil, rpc.Endpoint{}))
}

func newEngine(sealer *seal.Sealer, logger *slog.Logger, set *logowner.Set) (*Engine, error) {
	tokens, err := newTokens(sealer)
	if err != nil {
		return nil, fmt.Errorf("derive the keys of the queue logs: %w", err)
	}
	e := &Engine{sealer: sealer, tokens: tokens, logger: logger, set: set, followers: map[*func(string)]string{}}
	for i, l := range set.Logs {
		e.logs[i] = &logSlot{Log: l}
	}
	return e, nil
}

// RefuseSendsWhile makes Send fail with ErrFull while diskFull returns true. Call it before the engine is used.
func (e *Engine) RefuseSendsWhile(diskFull func() bool) { e.diskFull = diskFull }

// RationSends is RefuseSendsWhile for a decision that depends on the queue's account and the size of the messages.
// Sends to the queues with the unrationed IDs are reported to hasRoom, but pass whatever it returns.
func (e *Engine) RationSends(hasRoom func(account string, bytes int) bool, unrationed ...string) {
	e.hasRoom = hasRoom
	e.unrationed = unrationed
}

// RationDeliveries replaces the function of RationSends for messages that are marked as a Delivery.
func (e *Engine) RationDeliveries(hasRoom func(account string, bytes int) bool) {
	e.hasRoomForDelivery = hasRoom
}

// RunStandalone owns all logs without leases until ctx ends. open returns the log with an ID.
func (e *Engine) RunStandalone(ctx context.Context, open func(id string) Log) {
	var owners sync.WaitGroup
	for _, l := range e.logs {
		owners.Go(func() {
			always := term{held: func() bool { return true }, grace: standaloneGrace}
			for log := open(l.ID); ctx.Err() == nil; _ = retry.Sleep(ctx, logowner.ReloadPause) {
				l.SetFailure(e.own(ctx, l, log, always))
			}
		})
	}
	owners.Wait()
}

// Loops returns the loops that a daemon must run.
func (e *Engine) Loops() []domainapi.Loop {
	return []domainapi.Loop{
		{Name: "sqs.notices", Run: e.set.ServeNotices},
		{Name: OwnerLoop, Leases: e.leases, Run: e.campaign},
	}
}

// campaign competes for the lease of each log, from the moment that the log exists.
func (e *Engine) campaign(ctx context.Context) error {
	return e.set.RunEach(ctx, func(l *logowner.Log) {
		lease := e.leases.Get(l.ID)
		current := term{held: lease.Held, grace: logowner.HandoverGrace(lease), leaving: l.AnnounceLeaving}
		l.Campaign(ctx, lease, e.logger, func(ctx context.Context) error {
			log, err := e.streams.Open(ctx, l.ID, e.rpc.Node)
			if err != nil {
				return err
			}
			defer log.Close()
			return e.own(ctx, e.logs[l.Index], log, current)
		})
	})
}

// own takes a log over and serves it until ctx ends or an append fails.
func (e *Engine) own(ctx context.Context, l *logSlot, log Log, current term) error {
	store := newStore(log, LeasePrefix+l.ID, e.sealer)
	loaded, err := store.takeOver(ctx)
	if err != nil {
		return err
	}
	o := newOwner(store, loaded, e.tokens, current, e.logger.With("log", l.ID))
	o.clock = e.clock
	l.setOwner(o)
	defer l.setOwner(nil)
	e.announceQueues(l)
	if e.streams == nil {
		return o.run(ctx)
	}
	// The server outlives the owner, so that forwarded calls learn how they ended.
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	var server sync.WaitGroup
	defer server.Wait()
	defer stop()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	server.Go(func() { fail(e.serve(serving, l, o)) })
	return o.run(ctx)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (l *logSlot) setOwner(o *owner) {
	l.owner.Store(o)
	l.SetFailure(nil)
	if o != nil {
		l.OwnerChanged()
	}
}

// inspect calls read with the log's state if this daemon owns the log.
func (l *logSlot) inspect(read func(*state)) {
	if o := l.owner.Load(); o != nil {
		o.inspect(read)
	}
}

// Health returns the check that reports logs which their owner cannot serve, and accounts near their limit.
func (e *Engine) Health() []domainapi.HealthCheck {
	return []domainapi.HealthCheck{{Name: "sqs.logs", Find: e.findProblems, Local: true}}
}

func (e *Engine) findProblems(ctx context.Context) (problems []domainapi.Problem, _ error) {
	for _, l := range e.logs {
		if err := e.probe(ctx, l); err != nil {
			problems = append(problems, domainapi.Problem{
				Resource: "queue log " + l.ID,
				Severity: domainapi.Critical,
				Detail:   "does not serve its queues: " + err.Error(),
				Remedy:   "spinifex locks ls",
				Grace:    time.Minute,
			})
		}
		l.inspect(func(s *state) {
			for b, used := range s.usage {
				if b.all || used.messages <= MaxAccountMessages*8/10 && used.bytes <= MaxAccountBytes*8/10 {
					continue
				}
				problem := domainapi.Problem{
					Account:  b.account,
					Resource: "message storage",
					Severity: domainapi.Warning,
					Detail:   "is more than 80% full; sends fail at the limit",
					Remedy:   "aws sqs purge-queue --queue-url URL",
				}
				if b.internal {
					problem.Resource = "storage for pending deliveries"
					problem.Remedy = "aws sns list-subscriptions"
				}
				problems = append(problems, problem)
			}
		})
	}
	return problems, nil
}

// probe checks that a log which is in use has an owner that responds.
func (e *Engine) probe(ctx context.Context, l *logSlot) error {
	changed := l.Changed()
	if o := l.owner.Load(); o != nil {
		return o.stalled()
	}
	if failure := l.Failure(); failure != nil || e.streams == nil || !l.Exists() {
		return failure
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := e.forward(ctx, l, changed, &request{Call: callStats}); err != nil {
		return errors.New("no owner responds")
	}
	return nil
}
