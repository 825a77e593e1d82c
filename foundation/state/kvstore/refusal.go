package kvstore

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// lossCheckTimeout limits the check whether a stream is behind.
const lossCheckTimeout = 5 * time.Second

// loss tracks a replicated stream that an operation has found behind. That alone proves nothing: a lagging replica
// responds while the stream has no leader.
type loss struct {
	suspected atomic.Bool
	checking  atomic.Bool
	// confirmed is the reason, if the last check found the stream's leader behind.
	confirmed atomic.Pointer[string]
}

// Refused explains why the bucket is rejected for having lost data, or returns "" if it is not. It does not block: it
// checks a suspected loss in the background, and a later call returns the result.
func (b *Bucket) Refused() string {
	b.mu.Lock()
	o := b.opened
	b.mu.Unlock()
	if o == nil || !b.sync && b.rebuiltSince(o) {
		return ""
	}
	if reason := o.store.Seen().Regressed; reason != "" {
		return reason
	}
	if o.loss.suspected.Load() && o.loss.checking.CompareAndSwap(false, true) {
		go b.checkLoss(o)
	}
	if reason := o.loss.confirmed.Load(); reason != nil {
		return *reason
	}
	return ""
}

func (b *Bucket) checkLoss(o *opened) {
	defer o.loss.checking.Store(false)
	ctx, cancel := context.WithTimeout(context.Background(), lossCheckTimeout)
	defer cancel()
	seen := o.store.Seen().High
	// Verify also waits for a leader that has yet to apply what a replica's watch has delivered.
	if o.store.Verify(ctx) == nil {
		o.loss.suspected.Store(false)
		o.loss.confirmed.Store(nil)
		return
	}
	// An isolated former leader is behind too, so only one that a majority follows counts.
	var info *jetstream.StreamInfo
	err := new(natskv.ReadLease).Await(ctx, func(ctx context.Context) (*jetstream.StreamInfo, error) {
		stream, err := b.js.Stream(ctx, natskv.StreamName(b.name))
		if err != nil {
			return nil, err
		}
		info = stream.CachedInfo()
		return info, nil
	})
	switch {
	case err != nil: // the previous result stands
	case info.State.LastSeq < seen:
		reason := fmt.Sprintf("the last sequence is %d, but %d was already seen", info.State.LastSeq, seen)
		o.loss.confirmed.Store(&reason)
	default:
		o.loss.confirmed.Store(nil)
	}
}
