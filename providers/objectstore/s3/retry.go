package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// minAttempts is how often every request is tried.
	minAttempts = 4
	firstPause  = 200 * time.Millisecond
	maxPause    = 15 * time.Second
)

// RetryFor makes requests wait out an outage of up to limit. That applies only once the endpoint has responded, so a
// wrong address still fails quickly. notify, unless nil, is called at most once a minute while requests wait. Call
// RetryFor before the first request.
func (b *Bucket) RetryFor(limit time.Duration, notify func(err error)) {
	b.retryLimit = limit
	b.notify = notify
}

// backoff counts the consecutive failures of one request.
type backoff struct {
	failures int
	since    time.Time
}

// pause waits before the next attempt and returns nil, or returns the error to give up with.
func (b *Bucket) pause(ctx context.Context, state *backoff, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if untrusted || !errors.Is(err, objectstore.ErrUnavailable) {
		return err
	}
	if state.failures == 0 {
		state.since = time.Now()
	}
	state.failures++
	if state.failures >= minAttempts {
		if !b.responded.Load() || time.Since(state.since) >= b.retryLimit {
			return err
		}
		if b.notify != nil {
			b.notices.Do(func() { b.notify(err) })
		}
	}
	// The jitter keeps the parallel requests of a throttled client from returning together.
	length := min(firstPause<<min(state.failures-1, 10), maxPause)
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(length*3/4 + rand.N(length/2)):
		return nil
	}
}

// retry repeats an attempt while the endpoint is unavailable.
func (b *Bucket) retry(ctx context.Context, r request, attempt func() error) error {
	var state backoff
	for {
		err := attempt()
		if err == nil {
			return nil
		}
		if err := b.pause(ctx, &state, b.describe(r, err)); err != nil {
			return err
		}
	}
}
