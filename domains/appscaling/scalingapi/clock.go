package scalingapi

import (
	"math"
	"time"
)

// InFuture reports whether a time was recorded by a clock that was ahead. A cooldown or another delay that starts then
// is ignored: it would stop scaling until that time.
func InFuture(recorded, now time.Time) bool { return recorded.Sub(now) > 2*time.Minute }

// Elapsed returns how long ago a delay started, or more than any delay if its start is in the future.
func Elapsed(start, now time.Time) time.Duration {
	if InFuture(start, now) {
		return math.MaxInt64
	}
	return now.Sub(start)
}
