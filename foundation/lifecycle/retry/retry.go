package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

// Sleep waits for d or until ctx ends. It returns the cause of ctx, which is nil unless ctx has ended.
func Sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// Backoff is a delay that starts at Min and doubles up to Max.
type Backoff struct{ Min, Max time.Duration }

// Next returns the delay that follows previous. Pass 0 for the first one.
func (b Backoff) Next(previous time.Duration) time.Duration {
	if previous > b.Max/2 {
		return b.Max
	}
	return min(max(2*previous, b.Min), b.Max)
}

// Delay returns Min doubled n times, and at most Max. It does not overflow, so n may be a stored count of failures.
func (b Backoff) Delay(n int) time.Duration {
	n = max(n, 0)
	if b.Min > b.Max>>n {
		return b.Max
	}
	return b.Min << n
}

// Jitter returns a random duration between d/2 and d, so that callers who failed together do not retry together.
func Jitter(d time.Duration) time.Duration {
	if d < 2 {
		return d
	}
	return d/2 + rand.N(d/2)
}
