package proxy

import (
	"sync"
	"time"

	api "github.com/mulgadc/spinifex/foundation/aws/api/apigatewayv2"
)

const (
	// defaultRate and defaultBurst are AWS's limits for an account. They complete settings that have only one limit.
	defaultRate  = 10_000
	defaultBurst = 5_000

	maxBuckets = 50_000
)

// limiter has a token bucket for each route with throttling settings. The zero value is ready.
type limiter struct {
	mu      sync.Mutex
	buckets map[string]bucket
}

type bucket struct {
	tokens  float64
	updated time.Time
}

// allow takes a token. As on AWS, a limit of zero rejects every request.
func (l *limiter) allow(key string, settings api.RouteSettings, now time.Time) bool {
	if settings.ThrottlingRateLimit == nil && settings.ThrottlingBurstLimit == nil {
		return true
	}
	rate, burst := float64(defaultRate), float64(defaultBurst)
	if settings.ThrottlingRateLimit != nil {
		rate = *settings.ThrottlingRateLimit
	}
	if settings.ThrottlingBurstLimit != nil {
		burst = float64(*settings.ThrottlingBurstLimit)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	b, found := l.buckets[key]
	if !found {
		if l.buckets == nil || len(l.buckets) >= maxBuckets {
			l.buckets = map[string]bucket{}
		}
		b = bucket{tokens: burst, updated: now}
	}
	if now.After(b.updated) {
		b.tokens += rate * now.Sub(b.updated).Seconds()
		b.updated = now
	}
	b.tokens = min(b.tokens, burst)
	allowed := rate > 0 && b.tokens >= 1
	if allowed {
		b.tokens--
	}
	l.buckets[key] = b
	return allowed
}
