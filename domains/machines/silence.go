package machines

import (
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// silenceClock measures how long each node has been silent while the store worked. Every daemon keeps one, so a new
// monitor does not start from zero.
//
// The evidence that the store worked is the heartbeats of other nodes: when none arrives for an interval, the clock
// stops, and after a longer gap it restarts. It never overstates a silence. It is safe for concurrent use.
type silenceClock struct {
	mu    sync.Mutex
	heard map[string]sighting // by node
	// latest is when the last heartbeat of any node arrived, and interval is that node's.
	latest   time.Time
	interval time.Duration
}

// note records a node's current heartbeat, which may be nil or already known.
func (c *silenceClock) note(node string, beat *machinesapi.Heartbeat, rev uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if beat == nil {
		delete(c.heard, node)
		return
	}
	if c.heard[node].rev == rev {
		return
	}
	now := time.Now()
	if now.Sub(c.latest) > c.interval {
		for other, last := range c.heard {
			c.heard[other] = sighting{last.rev, now.Add(-c.elapsed(last, now))}
		}
	}
	c.heard[node] = sighting{rev, now}
	c.latest = now
	c.interval = beat.Interval
}

// silence returns how long a node has been silent since the heartbeat with the given revision.
func (c *silenceClock) silence(node string, rev uint64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, known := c.heard[node]
	if !known || last.rev != rev {
		return 0
	}
	return c.elapsed(last, time.Now())
}

func (c *silenceClock) elapsed(last sighting, now time.Time) time.Duration {
	gap := now.Sub(c.latest)
	if gap >= machinesapi.UnreachableAfter*c.interval {
		return 0
	}
	return now.Sub(last.at) - max(gap-c.interval, 0)
}
