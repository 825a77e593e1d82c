package lockadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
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
	// receiverWarmup is how long a daemon must be a candidate before it gets leases. One that keeps restarting, or is
	// too busy to respond, gets none.
	receiverWarmup = time.Minute
	// minImbalance is the least difference between two nodes that moves a lease. With 2, a lease that is held only at
	// times would move others back and forth.
	minImbalance = 3
	// handoverPause keeps the receiver from starting all its new controllers at once.
	handoverPause = 250 * time.Millisecond
)

// Balancer spreads leases over the nodes. Each daemon runs one, which hands over only that daemon's leases.
type Balancer struct {
	// Process is this daemon's name.
	Process string
	// Leases are those that may move, with the cheapest to move first.
	Leases []*kvsync.Lease
	Sync   *kvstore.Bucket
	Log    *slog.Logger

	receivers map[string]*receiver // by process; only Run uses it

	mu sync.Mutex
	// requested is when an operator last asked for each key to be transferred to this daemon.
	requested map[string]time.Time
}

// receiver is another daemon that has been a candidate in every survey since some time.
type receiver struct {
	incarnation string
	since       time.Time
	// offered are the keys that it was handed. One that comes back, because its work fails there, stays here.
	offered map[string]bool
}

// Run balances the leases until ctx ends.
func (b *Balancer) Run(ctx context.Context, conn *messaging.Conn) error {
	for retry.Sleep(ctx, balanceInterval) == nil {
		processes, err := SurveyLocks(ctx, conn)
		if err != nil {
			b.receivers = nil
			continue
		}
		b.balance(ctx, processes)
	}
	return context.Cause(ctx)
}

// WatchTransfers records operators' transfers until ctx ends, so that Run does not undo them.
func (b *Balancer) WatchTransfers(ctx context.Context, conn *messaging.Conn) error {
	return conn.Answer(ctx, TransferSubject, func(body []byte) ([]byte, error) {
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

// balance hands leases to the least loaded daemons, until this node has no more than its share.
func (b *Balancer) balance(ctx context.Context, processes []ProcessLocks) {
	b.updateReceivers(processes)
	load := map[string]int{} // by node
	for _, p := range processes {
		for _, lease := range p.Locks {
			if lease.Held {
				load[survey.NodeOf(p.Process)]++
			}
		}
	}
	self := survey.NodeOf(b.Process)
	total := load[self]
	for process := range b.receivers {
		total += load[survey.NodeOf(process)]
	}
	// Receivers that are warming up count too, so that no lease moves twice.
	nodes := len(b.receivers) + 1
	share := (total + nodes - 1) / nodes
	for _, lease := range b.Leases {
		to := b.chooseReceiver(processes, lease.Key(), load)
		node := survey.NodeOf(to)
		if to == "" || !b.isMovable(lease) {
			continue
		}
		if load[self] <= total/nodes || load[node] >= share || load[self]-load[node] < minImbalance {
			continue
		}
		b.receivers[to].offered[lease.Key()] = true
		if !b.handOver(ctx, lease, to) {
			return
		}
		load[self]--
		load[node]++
	}
}

func (b *Balancer) updateReceivers(processes []ProcessLocks) {
	current := map[string]*receiver{}
	for _, p := range processes {
		if !p.AcceptsLeases || p.Process == b.Process {
			continue
		}
		r := b.receivers[p.Process]
		if r == nil || r.incarnation != p.Incarnation {
			r = &receiver{incarnation: p.Incarnation, since: time.Now(), offered: map[string]bool{}}
		}
		current[p.Process] = r
	}
	b.receivers = current
}

// chooseReceiver returns the least loaded daemon that can take a key, or "".
func (b *Balancer) chooseReceiver(processes []ProcessLocks, key string, load map[string]int) string {
	var candidates []string
	for _, p := range processes {
		r := b.receivers[p.Process]
		if r == nil || time.Since(r.since) < receiverWarmup || r.offered[key] {
			continue
		}
		if slices.ContainsFunc(p.Locks, func(lease LeaseView) bool { return lease.Key == key && lease.Campaigning }) {
			candidates = append(candidates, p.Process)
		}
	}
	if len(candidates) == 0 {
		return ""
	}
	return slices.MinFunc(candidates, func(x, y string) int {
		return cmp.Or(cmp.Compare(load[survey.NodeOf(x)], load[survey.NodeOf(y)]), cmp.Compare(x, y))
	})
}

// handOver reports whether the receiver has taken the lease. Waiting for that limits the damage of a receiver that has
// just died to one lease, which stays without a leader for its time to live.
func (b *Balancer) handOver(ctx context.Context, lease *kvsync.Lease, to string) bool {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout(lease.TTL()))
	defer cancel()
	b.Log.Info("handing over lease to balance the nodes", "lease", lease.Key(), "to", to)
	err := lease.HandOver(ctx, to)
	if err == nil {
		_, err = waitForConfirmation(ctx, b.Sync, Lock{Key: lease.Key()}, to)
	}
	if err != nil {
		b.Log.Info("cannot balance the leases now", "lease", lease.Key(), "to", to, "error", err)
		b.receivers[to].since = time.Now()
		return false
	}
	return retry.Sleep(ctx, handoverPause) == nil
}
