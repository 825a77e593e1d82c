package throttle

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"time"
)

// Rate is how fast a bucket fills and how much it holds.
type Rate struct {
	// PerSecond is how many calls a second are let through in the long run; 0 is no limit.
	PerSecond float64
	// Burst is how many calls at once a rested account may make; 0 is twice PerSecond, at least 1.
	Burst int
}

// Options say how often accounts may call. The zero value limits nothing.
type Options struct {
	Account Rate // all calls of one account
	Action  Rate // the calls of one account to one action
	// Buckets bounds how many buckets are kept; 20,000. Beyond it those that are full are forgotten,
	// which changes nothing, and if there are none, all.
	Buckets int
}

// Limiter decides whether a call may be made now. It is safe for concurrent use.
type Limiter struct {
	opts Options

	mu      sync.Mutex
	buckets map[key]*bucket
}

type key struct{ account, action string }

// bucket is how many tokens there were at a time.
type bucket struct {
	tokens float64
	at     time.Time
}

// New makes a Limiter.
func New(opts Options) (*Limiter, error) {
	for _, r := range []*Rate{&opts.Account, &opts.Action} {
		if r.PerSecond < 0 || math.IsNaN(r.PerSecond) || math.IsInf(r.PerSecond, 0) || r.Burst < 0 {
			return nil, fmt.Errorf("throttle: %g calls per second with a burst of %d: neither may be negative",
				r.PerSecond, r.Burst)
		}
		if r.Burst == 0 {
			r.Burst = max(1, int(math.Ceil(2*r.PerSecond)))
		}
	}
	if opts.Buckets < 0 {
		return nil, errors.New("throttle: Buckets must not be negative")
	}
	if opts.Buckets == 0 {
		opts.Buckets = 20_000
	}
	return &Limiter{opts: opts, buckets: map[key]*bucket{}}, nil
}

// Allow takes a token of the account's bucket and of the action's. It reports whether both had one.
func (l *Limiter) Allow(account, action string, now time.Time) bool {
	if l.opts.Account.PerSecond == 0 && l.opts.Action.PerSecond == 0 {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var taken []*bucket
	for _, want := range []struct {
		key
		Rate
	}{{key{account, ""}, l.opts.Account}, {key{account, action}, l.opts.Action}} {
		if want.PerSecond == 0 {
			continue
		}
		b := l.fill(want.key, want.Rate, now)
		if b.tokens < 1 {
			return false
		}
		taken = append(taken, b)
	}
	for _, b := range taken {
		b.tokens--
	}
	return true
}

// fill returns a bucket as it is now.
func (l *Limiter) fill(k key, r Rate, now time.Time) *bucket {
	b := l.buckets[k]
	if b == nil {
		if len(l.buckets) >= l.opts.Buckets {
			l.forget(now)
		}
		b = &bucket{tokens: float64(r.Burst), at: now}
		l.buckets[k] = b
	}
	b.refill(r, now)
	return b
}

func (b *bucket) refill(r Rate, now time.Time) {
	if passed := now.Sub(b.at); passed > 0 {
		b.tokens = min(float64(r.Burst), b.tokens+passed.Seconds()*r.PerSecond)
		b.at = now
	}
}

// forget makes room.
func (l *Limiter) forget(now time.Time) {
	for k, b := range l.buckets {
		r := l.opts.Action
		if k.action == "" {
			r = l.opts.Account
		}
		if b.refill(r, now); b.tokens >= float64(r.Burst) {
			delete(l.buckets, k)
		}
	}
	if len(l.buckets) >= l.opts.Buckets {
		clear(l.buckets)
	}
}
