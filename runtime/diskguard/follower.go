package diskguard

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/runtime/node"
)

const (
	// followInterval is the least time between a Follower's requests, and bounds each.
	followInterval = 2 * time.Second
	// followMemory is how long a Follower keeps a measurement while its requests fail.
	followMemory = 30 * time.Second
)

// DiskCall returns the disk that limits what the cloud can store.
func DiskCall() rpc.Method[struct{}, node.Disk] {
	return rpc.Method[struct{}, node.Disk]{
		Subject:  "spinifex.disk.deciding",
		From:     []rpc.Role{rpc.Gateway},
		Request:  rpc.JSON[struct{}]{},
		Response: rpc.Envelope[node.Disk]{Field: "disk"},
	}
}

// Follower gives a gateway without a daemon the daemons' measurement. It sends requests only while it is in use or
// space is short.
type Follower struct {
	fetch func(context.Context) (node.Disk, error)
	used  chan struct{}
	last  atomic.Value // a node.Disk
}

// NewFollower returns a Follower that gets its measurements from fetch.
func NewFollower(fetch func(context.Context) (node.Disk, error)) *Follower {
	return &Follower{fetch: fetch, used: make(chan struct{}, 1)}
}

// Disk returns the last measurement, or the zero Disk, and requests a new one. It does not block.
func (f *Follower) Disk() node.Disk {
	select {
	case f.used <- struct{}{}:
	default:
	}
	disk, _ := f.last.Load().(node.Disk)
	return disk
}

// Run fetches measurements until ctx ends.
func (f *Follower) Run(ctx context.Context) error {
	var disk node.Disk
	var measuredAt time.Time
	for {
		if !isShort(disk) {
			select {
			case <-f.used:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		attempt, cancel := context.WithTimeout(ctx, followInterval)
		fetched, err := f.fetch(attempt)
		cancel()
		if err == nil {
			disk = fetched
			measuredAt = time.Now()
		} else if time.Since(measuredAt) > followMemory {
			disk = node.Disk{}
		}
		f.last.Store(disk)
		if err := retry.Sleep(ctx, followInterval); err != nil {
			return err
		}
	}
}
