package lockadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

const (
	balanceInterval = 10 * time.Second
	// warmup is how long a daemon must be available before it gets leases, so that an unstable one gets none.
	warmup = time.Minute
	// maxIsolation is how long a daemon may hear from no other, as when it is paused or cut off, and stay available.
	maxIsolation = 25 * time.Second
	// minImbalance is the least difference between two nodes that moves a lease. With 2, a lease that is held only at
	// times would move others back and forth.
	minImbalance = 3
	// offerAgainAfter keeps a lease whose work fails on the receiver from going back and forth.
	offerAgainAfter = time.Hour
)

// Availability is an uninterrupted period in which a daemon campaigns for leases.
type Availability struct {
	// ID differs for each period.
	ID int64 `json:"id,string"`
	// Warm is true once the period is long enough for the daemon to be handed leases.
	Warm bool `json:"warm"`
}

// Balancer spreads leases over the nodes. Each daemon runs one, which hands over only that daemon's leases.
type Balancer struct {
	// Process is this daemon's name.
	Process string
	// Leases move until this node has its share, and Costly only while it has at least half of all.
	Leases, Costly []*kvsync.Lease
	Conn           *messaging.Conn
	Sync           *kvstore.Bucket
	Log            *slog.Logger

	offered map[offer]time.Time // only Run uses it

	mu             sync.Mutex // guards the fields below
	availableSince time.Time  // zero unless Run is running
	heardPeer      time.Time
	// requested is when an operator last asked for each key to be transferred to this daemon.
	requested map[string]time.Time
}

// offer is the handover of a key to a daemon, in one period of its availability.
type offer struct {
	key, to string
	period  int64
}

// Run balances the leases until ctx ends. Run it only while the daemon campaigns for them.
func (b *Balancer) Run(ctx context.Context) error {
	b.setAvailableSince(time.Now())
	defer b.setAvailableSince(time.Time{})
	b.offered = map[offer]time.Time{}
	for pause := balanceInterval; retry.Sleep(ctx, pause) == nil; {
		pause = balanceInterval
		if b.step(ctx) {
			pause = 0 // the survey's duration paces the handovers
		}
	}
	return context.Cause(ctx)
}

func (b *Balancer) setAvailableSince(since time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.availableSince = since
	b.heardPeer = since
}

func (b *Balancer) recordPeer() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.heardPeer) > maxIsolation {
		b.availableSince = time.Now()
	}
	b.heardPeer = time.Now()
}

func (b *Balancer) availability() Availability {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.availableSince.IsZero() {
		return Availability{}
	}
	warm := time.Since(b.availableSince) >= warmup && time.Since(b.heardPeer) <= maxIsolation
	return Availability{ID: b.availableSince.UnixNano(), Warm: warm}
}

// WatchTransfers records operators' transfers until ctx ends, so that Run does not undo them.
func (b *Balancer) WatchTransfers(ctx context.Context) error {
	return b.Conn.Answer(ctx, TransferSubject, func(body []byte) ([]byte, error) {
		var request transferRequest
		if json.Unmarshal(body, &request) == nil && request.To == b.Process {
			b.recordTransfer(request.Key)
		}
		return nil, nil // the holder responds
	})
}

func (b *Balancer) recordTransfer(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.requested == nil {
		b.requested = map[string]time.Time{}
	}
	b.requested[key] = time.Now()
}

// isMovable reports whether this daemon leads on a lease that no operator has placed here.
func (b *Balancer) isMovable(lease *kvsync.Lease) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	since, held := lease.Since()
	return held && since.Sub(b.requested[lease.Key()]).Abs() > transferTimeout(lease.TTL())
}

// step hands over at most one lease, and reports whether the receiver has taken it. A receiver that has just stopped
// leaves the lease without a leader for its time to live, so each handover follows a new survey.
func (b *Balancer) step(ctx context.Context) bool {
	processes, err := SurveyLocks(ctx, b.Conn)
	isPeer := func(p ProcessLocks) bool { return survey.NodeOf(p.Process) != survey.NodeOf(b.Process) }
	if err != nil || !slices.ContainsFunc(processes, isPeer) {
		return false
	}
	b.recordPeer()
	maps.DeleteFunc(b.offered, func(_ offer, at time.Time) bool { return time.Since(at) > offerAgainAfter })
	lease, next := b.choose(processes)
	if lease == nil {
		return false
	}
	b.offered[next] = time.Now()
	ctx, cancel := context.WithTimeout(ctx, transferTimeout(lease.TTL()))
	defer cancel()
	b.Log.Info("handing over lease to balance the nodes", "lease", next.key, "to", next.to)
	err = lease.HandOver(ctx, next.to)
	if err == nil {
		_, err = waitForConfirmation(ctx, b.Sync, Lock{Key: next.key}, next.to)
	}
	if err != nil {
		b.Log.Info("cannot balance the leases now", "lease", next.key, "to", next.to, "error", err)
	}
	return err == nil
}

// choose returns the next lease to move and its receiver, or nil.
func (b *Balancer) choose(processes []ProcessLocks) (*kvsync.Lease, offer) {
	held := map[string]int{} // by node
	var peers []ProcessLocks
	for _, p := range processes {
		for _, lease := range p.Locks {
			if lease.Held {
				held[survey.NodeOf(p.Process)]++
			}
		}
		if p.Availability.ID != 0 && p.Process != b.Process {
			peers = append(peers, p) // one that is not warm yet has a share too, so that no lease moves twice
		}
	}
	load := func(p ProcessLocks) int { return held[survey.NodeOf(p.Process)] }
	own := held[survey.NodeOf(b.Process)]
	total := own
	for _, p := range peers {
		total += load(p)
	}
	nodes := len(peers) + 1
	if own*nodes <= total {
		return nil, offer{}
	}
	leases := b.Leases
	isCold := func(p ProcessLocks) bool { return !p.Availability.Warm }
	if 2*own >= total && !slices.ContainsFunc(peers, isCold) {
		leases = slices.Concat(b.Leases, b.Costly)
	}
	peers = slices.DeleteFunc(peers, func(p ProcessLocks) bool {
		return isCold(p) || load(p)*nodes >= total || own-load(p) < minImbalance
	})
	slices.SortFunc(peers, func(x, y ProcessLocks) int { return cmp.Compare(load(x), load(y)) })
	for _, lease := range leases {
		wants := func(view LeaseView) bool { return view.Key == lease.Key() && view.Campaigning }
		for _, p := range peers {
			next := offer{key: lease.Key(), to: p.Process, period: p.Availability.ID}
			if b.offered[next].IsZero() && slices.ContainsFunc(p.Locks, wants) && b.isMovable(lease) {
				return lease, next
			}
		}
	}
	return nil, offer{}
}
