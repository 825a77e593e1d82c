package autoscaling

import (
	"maps"
	"sync"
	"time"
)

// futureStartLife is how long an unused entry of futureStarts is kept.
const futureStartLife = time.Hour

// futureStarts measures the delays whose recorded start is in the future. Either the clock was ahead then, and waiting
// for that time would stop health checks, or it is behind now, and ignoring the delay would replace an instance that is
// still starting. Counting from when this process first saw the start is right in both cases.
type futureStarts struct {
	mu     sync.Mutex
	seen   map[int64]sighting // by the start in nanoseconds
	pruned time.Time
}

type sighting struct{ first, last time.Time }

// elapsed returns the time since the first call for a start. now should have a monotonic reading.
func (f *futureStarts) elapsed(start, now time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.seen == nil {
		f.seen = map[int64]sighting{}
	}
	if now.Sub(f.pruned) >= futureStartLife {
		maps.DeleteFunc(f.seen, func(_ int64, s sighting) bool { return now.Sub(s.last) >= futureStartLife })
		f.pruned = now
	}
	s, known := f.seen[start.UnixNano()]
	if !known {
		s.first = now
	}
	s.last = now
	f.seen[start.UnixNano()] = s
	return now.Sub(s.first)
}
