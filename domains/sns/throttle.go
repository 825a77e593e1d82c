package sns

import (
	"context"
	"maps"
	"sync"
	"time"
)

const (
	// maxThrottleWait is the longest time for which a handler waits for its turn. A later turn gets a delayed job.
	maxThrottleWait = time.Second
	// maxThrottleBacklog is how far ahead turns are given out.
	maxThrottleBacklog = time.Hour
	// throttlePruneSize is the least number of entries at which the past ones are removed.
	throttlePruneSize = 1024
)

// throttle spaces this node's deliveries to each subscription. The zero value is ready for use.
type throttle struct {
	mu sync.Mutex
	// next is the next free turn, by subscription ID.
	next    map[string]time.Time
	pruneAt int
}

// reserve takes a subscription's next turn and returns the time until then. If that is too far ahead, it takes none.
func (t *throttle) reserve(id string, perSecond int) (wait time.Duration, reserved bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if t.next == nil {
		t.next = map[string]time.Time{}
	}
	if len(t.next) >= t.pruneAt {
		maps.DeleteFunc(t.next, func(_ string, turn time.Time) bool { return turn.Before(now) })
		t.pruneAt = max(throttlePruneSize, 2*len(t.next))
	}
	wait = max(0, t.next[id].Sub(now))
	if wait > maxThrottleBacklog {
		return maxThrottleBacklog, false
	}
	t.next[id] = now.Add(wait + time.Second/time.Duration(perSecond))
	return wait, true
}

// awaitTurn waits until a throttle policy allows a delivery, or postpones the job if that would take long.
func (s *Service) awaitTurn(
	ctx context.Context, m *message, sub *subscription, policy *throttlePolicy,
) (postponed bool, err error) {
	if policy == nil || policy.PerSecond == nil || m.Throttled {
		return false, nil
	}
	wait, reserved := s.throttle.reserve(sub.ID, *policy.PerSecond)
	if wait > maxThrottleWait {
		next := m.job
		next.Throttled = reserved
		return true, s.postpone(ctx, next, sub, wait)
	}
	select {
	case <-time.After(wait):
		return false, nil
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
}
