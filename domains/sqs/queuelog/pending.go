package queuelog

import (
	"context"
	"sync"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

// awaitPending returns once no response to a forwarded call can be expected, and ends its wait if it is a long poll.
// An owner responds only after its append. However long that takes, the messages that a receive has hidden must reach
// the caller, and a send that is stored must not be reported as failed.
func (e *Engine) awaitPending(ctx context.Context, l *logSlot, id string) {
	// The first question may overtake its call.
	for misses := 0; misses < 2; {
		asking, cancel := context.WithTimeout(ctx, cancelTimeout)
		out, err := ownerMethod(l).Call(asking, e.rpc, &request{Call: callCancel, ID: id})
		cancel()
		if err != nil || !out.Pending {
			misses++
		}
		if retry.Sleep(ctx, abandonGrace/2) != nil {
			return
		}
	}
}

// pendingCalls has the calls of other daemons that are in progress, by their IDs.
type pendingCalls struct {
	mu sync.Mutex
	// endWaits has nil for a call that is not a receive.
	endWaits map[string]context.CancelFunc
}

func (p *pendingCalls) add(r *request, cancel context.CancelFunc) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.Receive.Wait > 0 && len(p.endWaits) >= maxForwardedPolls {
		return false
	}
	if r.Call != callReceive {
		cancel = nil
	}
	p.endWaits[r.ID] = cancel
	return true
}

func (p *pendingCalls) remove(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.endWaits, id)
}

// endWait reports whether a call is in progress, and ends its wait if it is a receive.
func (p *pendingCalls) endWait(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	cancel, found := p.endWaits[id]
	if cancel != nil {
		cancel()
	}
	return found
}
