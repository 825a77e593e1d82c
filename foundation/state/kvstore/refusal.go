package kvstore

import (
	"context"
	"time"
)

// recheckTimeout limits the check whether a stream is still behind.
const recheckTimeout = 5 * time.Second

// Refused explains why the bucket is rejected for having lost data, or returns "" if it is not. It does not block.
//
// A replicated stream is rejected only while it is behind, and its state may have come from a deposed leader. So
// Refused checks it again in the background, and a later call returns "" if it has caught up.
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
	behind := o.behind.Load()
	if behind == nil {
		return ""
	}
	if o.rechecking.CompareAndSwap(false, true) {
		go o.recheck(behind)
	}
	return (*behind).Error()
}

func (o *opened) noteBehind(err error) { o.behind.Store(&err) }

// recheck clears an error if the stream has caught up and no operation has found it behind since.
func (o *opened) recheck(behind *error) {
	defer o.rechecking.Store(false)
	ctx, cancel := context.WithTimeout(context.Background(), recheckTimeout)
	defer cancel()
	if o.store.Verify(ctx) == nil {
		o.behind.CompareAndSwap(behind, nil)
	}
}
