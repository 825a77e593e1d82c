package autoscaling

import (
	"maps"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/appscaling/scalingapi"
)

// futureStartLife is how long an entry of futureStarts is kept after its start has passed.
const futureStartLife = 24 * time.Hour

// futureStarts measures the delays whose recorded start is in the future. Either the clock was ahead then, and waiting
// for that time would stop health checks, or it is behind now, and ignoring the delay would replace an instance that is
// still starting. Counting from when this process first saw the start is right in both cases.
type futureStarts struct {
	mu        sync.Mutex
	firstSeen map[int64]time.Time // by the start in nanoseconds
	pruned    time.Time
}

// elapsed returns how long ago a start was first seen in the future, or how long ago it was, whichever is longer. now
// should have a monotonic reading.
func (f *futureStarts) elapsed(start, now time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.pruned) >= futureStartLife {
		passed := func(start int64, _ time.Time) bool { return now.Sub(time.Unix(0, start)) >= futureStartLife }
		maps.DeleteFunc(f.firstSeen, passed)
		f.pruned = now
	}
	if first, known := f.firstSeen[start.UnixNano()]; known {
		return max(now.Sub(first), now.Sub(start))
	}
	if !scalingapi.InFuture(start, now) {
		return now.Sub(start)
	}
	if f.firstSeen == nil {
		f.firstSeen = map[int64]time.Time{}
	}
	f.firstSeen[start.UnixNano()] = now
	return 0
}
