//go:build fault && linux

package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	// witnessBucket has a key for each write of a leader, so that a test can see who held which lease, and when.
	witnessBucket   = "spinifex-witness"
	witnessInterval = 100 * time.Millisecond
	// witnessWork simulates work before each write. A process is often paused during it, and then writes late.
	witnessWork         = 50 * time.Millisecond
	witnessWriteTimeout = 2 * time.Second
)

// startWitnesses starts a loop for each lease that makes fenced writes while the process believes that it holds the
// lease. Real leaders do the same, but less often. The fault point "daemon.witness=on" enables it.
func (p *process) startWitnesses(g *group) {
	if !fault.On("daemon.witness") {
		return
	}
	bucket := p.bucket(witnessBucket)
	for _, lease := range p.locks.leases {
		g.run("witness of "+lease.Key(), func(ctx context.Context) error { return p.runWitness(ctx, bucket, lease) })
	}
}

func (p *process) runWitness(ctx context.Context, bucket *kvstore.Bucket, lease *kvsync.Lease) error {
	var fence *kvstore.Fence
	ticker := time.NewTicker(witnessInterval)
	defer ticker.Stop()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
		before := time.Now()
		token, held := lease.Token()
		after := time.Now() // held was true at some moment between before and after
		if !held {
			continue
		}
		time.Sleep(witnessWork)
		value, _ := json.Marshal(map[string]any{ // cannot fail for strings and numbers
			"lease":      lease.Key(),
			"node":       p.cfg.Node.Name,
			"generation": token.Generation,
			"before":     before.UnixNano(),
			"after":      after.UnixNano(),
		})
		key := fmt.Sprintf("%s.%d.%s-%d", lease.Key(), token.Generation, p.data.Incarnation()[:8], n)
		// Write however late it is: rejecting a stale write is the fence's job.
		err := p.retry(ctx, "cannot write the witness yet", func(ctx context.Context) (err error) {
			ctx, cancel := context.WithTimeout(ctx, witnessWriteTimeout)
			defer cancel()
			if fence == nil || fence.Generation() != token.Generation {
				if fence, err = bucket.Fence(ctx, lease.Key(), token); err != nil {
					return err
				}
			}
			_, err = fence.Put(ctx, key, value)
			return err
		})
		if err != nil {
			p.log.Debug("witness not written", "lease", lease.Key(), "generation", token.Generation, "error", err)
		}
	}
}
