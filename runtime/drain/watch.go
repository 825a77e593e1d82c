package drain

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

// rewatchDelay is the pause before a broken watch is restarted.
const rewatchDelay = time.Second

// errDrained is the cause with which an election is cancelled on a drained or suspended node.
var errDrained = errors.New("the node is drained or suspended")

// Record is stored for as long as a node is drained, so that the drain survives restarts.
type Record struct {
	Node  string    `json:"node"`
	Since time.Time `json:"since"`
	// RestartInstances asks for machines with replicated volumes to be restarted on other nodes.
	RestartInstances bool `json:"restart_instances,omitzero"`
}

// Watch suspends a process's elections while its node is drained, and until the node's state is first known.
// While the store is unavailable, the last known state applies.
type Watch struct {
	nodes *kvstore.Bucket
	key   string
	log   *slog.Logger

	evacuating atomic.Bool

	mu      sync.Mutex // protects the fields below
	known   bool
	drained bool
	// suspended stops elections too, but nothing else that a drain stops.
	suspended bool
	changed   chan struct{} // closed and replaced on each change
}

// NewWatch returns the watch of a node. It does no I/O.
func NewWatch(nodes *kvstore.Bucket, nodeName string, log *slog.Logger) *Watch {
	return &Watch{nodes: nodes, key: cluster.DrainedKey(nodeName), log: log, changed: make(chan struct{})}
}

// Run follows the node's drain record until ctx is done, and returns the cause.
func (d *Watch) Run(ctx context.Context) error {
	for {
		changes, err := d.nodes.Follow(ctx, d.key)
		if err == nil { // otherwise other users of the store report the problem
			var exists, caughtUp bool
			var record Record
			for change := range changes {
				if change.Ready {
					caughtUp = true
				} else {
					exists = !change.Deleted
					record = Record{}
					_ = json.Unmarshal(change.Value, &record) // the key alone means drained
				}
				if caughtUp {
					d.evacuating.Store(exists && record.RestartInstances)
					d.set(exists)
				}
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(rewatchDelay):
		}
	}
}

func (d *Watch) set(drained bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.known && d.drained == drained {
		return
	}
	if drained {
		d.log.Warn("node is drained; releasing its leases and acquiring no new ones")
	} else if d.known {
		d.log.Info("node is no longer drained; acquiring leases again")
	}
	d.known = true
	d.drained = drained
	close(d.changed)
	d.changed = make(chan struct{})
}

// Suspend stops or resumes the elections of this process for a reason of its own, without a drain.
func (d *Watch) Suspend(suspended bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.suspended == suspended {
		return
	}
	d.suspended = suspended
	close(d.changed)
	d.changed = make(chan struct{})
}

// IsDrained returns false while the state is unknown.
func (d *Watch) IsDrained() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.drained
}

// IsEvacuating reports whether the node is drained with Record.RestartInstances.
func (d *Watch) IsEvacuating() bool { return d.evacuating.Load() }

// Await waits until the node is known to be in the given state.
func (d *Watch) Await(ctx context.Context, drained bool) error {
	return d.await(ctx, func() bool { return d.drained == drained })
}

// AwaitKnown waits until IsDrained and IsEvacuating tell the stored state.
func (d *Watch) AwaitKnown(ctx context.Context) error {
	return d.await(ctx, func() bool { return true })
}

// awaitElectable waits until the process may, or may not, take part in elections.
func (d *Watch) awaitElectable(ctx context.Context, electable bool) error {
	return d.await(ctx, func() bool { return electable == (!d.drained && !d.suspended) })
}

// await calls wanted with mu held.
func (d *Watch) await(ctx context.Context, wanted func() bool) error {
	for {
		d.mu.Lock()
		reached := d.known && wanted()
		changed := d.changed
		d.mu.Unlock()
		if reached {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		}
	}
}

// Guard wraps an election loop so that it runs only while the node is neither drained nor suspended. Either cancels the
// loop as a shutdown does: the loop stops its work and then releases its lease.
func (d *Watch) Guard(elect func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			if err := d.awaitElectable(ctx, true); err != nil {
				return err
			}
			err := d.runUntilDrained(ctx, elect)
			if ctx.Err() != nil || !errors.Is(err, errDrained) {
				return err
			}
		}
	}
}

func (d *Watch) runUntilDrained(ctx context.Context, elect func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	watcher.Go(func() {
		if d.awaitElectable(ctx, false) == nil {
			cancel(errDrained)
		}
	})
	return elect(ctx)
}
