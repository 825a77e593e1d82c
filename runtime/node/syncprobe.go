package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

const (
	syncProbeInterval = time.Second
	// syncSamples writes in a row must be slow, because every disk stalls now and then.
	syncSamples = 3
)

// syncProbe measures how long a synced write takes.
type syncProbe struct {
	mu      sync.Mutex
	samples []time.Duration
	started time.Time // of the write in progress, if any
}

// ProbeDisk measures Disk.SyncSeconds until ctx ends.
func (n *NATSServer) ProbeDisk(ctx context.Context) error {
	path := n.syncProbePath()
	for {
		n.probe.measure(func() error { return overwriteBlock(path) })
		if err := retry.Sleep(ctx, cadence.Wait(syncProbeInterval)); err != nil {
			return err
		}
	}
}

func (n *NATSServer) syncProbePath() string {
	return filepath.Join(n.reserve.dir, "nats", "sync-probe") // diskTakesWrites removes "probe"
}

// overwriteBlock needs no new space after its first call, so it also works on a full disk.
func overwriteBlock(path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_SYNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, 4096))
	return errors.Join(err, f.Close())
}

func (p *syncProbe) measure(write func() error) {
	p.mu.Lock()
	p.started = time.Now()
	p.mu.Unlock()
	err := write()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples = append(p.samples, time.Since(p.started))
	p.samples = p.samples[max(len(p.samples)-syncSamples, 0):]
	p.started = time.Time{}
	if err != nil { // a disk that fails quickly must not count as fast
		p.samples = nil
	}
}

// latency returns the duration of the fastest recent write, or of one that hangs. It is zero while unknown.
func (p *syncProbe) latency() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if waited := time.Since(p.started); !p.started.IsZero() && waited > syncSamples*syncProbeInterval {
		return waited
	}
	if len(p.samples) < syncSamples {
		return 0
	}
	return slices.Min(p.samples)
}
