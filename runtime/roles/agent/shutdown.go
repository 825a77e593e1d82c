package agent

import (
	"context"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
)

// DelayRecovery repeats the heartbeat of a stopped agent until ctx ends or the host has no replicated volume open.
// Otherwise the other nodes would fence a guest that is slow to shut down, and its last writes would be lost.
func (a *Agent) DelayRecovery(ctx context.Context, host Host) {
	key := records.Key(a.scope, machinesapi.KindHeartbeat, machinesapi.HeartbeatID)
	beat := &machinesapi.Heartbeat{Offer: a.opts.Offer(), Interval: a.opts.Heartbeat}
	beat.Offer.Draining = true // the agent takes no more work
	value, err := machinesapi.Kinds().Encode(machinesapi.KindHeartbeat, nil, beat)
	if err != nil || !a.Announced() {
		return
	}
	for rbd.AnyAttached(host.Mapper.Dir()) {
		write, cancel := context.WithTimeout(ctx, storeTimeout)
		_, _ = a.opts.Bucket.Put(write, key, value) // while the store is unavailable, no node is fenced either
		cancel()
		if !pause(ctx, a.opts.Heartbeat/2, nil) {
			return
		}
	}
}
