package targets

import (
	"context"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	firstRetryDelay = time.Second
	// maxRetryDelay, with jitter, spreads the default number of retries over about 24 hours.
	maxRetryDelay = 10 * time.Minute
	// attemptTimeout bounds one call to a target or to a dead-letter queue.
	attemptTimeout = 20 * time.Second
)

// Outcome is a step of a delivery, for metrics.
type Outcome int

// Each attempt is Attempted, and then Delivered or AttemptFailed. A delivery that is given up is Failed and, if it has
// a dead-letter queue, also DeadLettered or DeadLetterFailed.
const (
	Attempted Outcome = iota
	Delivered
	AttemptFailed
	Failed
	DeadLettered
	DeadLetterFailed
)

// attempt tries a delivery for the nth time, counted from 1. It returns the delay until the next attempt, or zero if
// the delivery is finished.
func (p *Dispatcher) attempt(ctx context.Context, d *Delivery, n int) (retryAfter time.Duration) {
	remaining := func() time.Duration { return p.opts.Host.Clock.Remaining(d.Time, d.Target.MaxAge) }
	expired := remaining() <= 0
	err := p.try(ctx, d, n, expired)
	if err == nil {
		p.opts.Observe(d, Delivered)
		return 0
	}
	if ctx.Err() != nil { // the daemon is stopping, which says nothing about the target
		return firstRetryDelay
	}
	f := classify(err)
	d.failure = f
	retries := n - 1
	if expired {
		retries = max(n-2, 0) // this was no attempt
	} else {
		p.opts.Observe(d, AttemptFailed)
	}
	delay := max(retryDelay(n), f.retryAfter)
	// An outage of the store is no reason to give up, unless the call may have had its effect.
	outage := errors.Is(err, kvsync.ErrUnavailable) && !errors.Is(err, kvsync.ErrUnknownOutcome)
	mayRetry := outage || retries < d.Target.MaxRetries
	switch {
	case !f.temporary:
	case expired || mayRetry && delay >= remaining(): // keeps the target's last error
		f.exhausted = "MaximumEventAgeInSeconds"
	case !mayRetry:
		f.exhausted = "MaximumRetryAttempts"
	default:
		p.opts.Host.Log.Debug("delivery failed; retrying", "source", d.SourceARN, "target", d.Target.ARN, "error", err)
		return delay
	}
	if !p.giveUp(ctx, d, f, retries) {
		return delay
	}
	return 0
}

func (p *Dispatcher) try(ctx context.Context, d *Delivery, n int, expired bool) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if !expired {
		p.opts.Observe(d, Attempted)
	}
	if p.opts.Prepare != nil {
		if delivered, err := p.opts.Prepare(ctx, d, n); delivered || err != nil {
			return err
		}
	}
	if expired {
		return &failure{code: "EVENT_AGE_EXCEEDED", message: "The event was not delivered in time.", temporary: true}
	}
	return p.send(ctx, d)
}

// giveUp ends a failed delivery. It returns false if the dead-letter queue is unavailable, so that the event waits.
func (p *Dispatcher) giveUp(ctx context.Context, d *Delivery, f *failure, retries int) bool {
	if d.Target.DeadLetterARN == "" {
		p.Drop(d, f.Error())
		return true
	}
	sendCtx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	err := p.sendDeadLetter(sendCtx, d, f, retries)
	if err != nil && classify(err).temporary {
		return false
	}
	p.opts.Observe(d, Failed)
	if err == nil {
		p.opts.Observe(d, DeadLettered)
		return true
	}
	p.opts.Observe(d, DeadLetterFailed)
	p.losses.add(d, f.Error()+" The dead-letter queue failed too: "+classify(err).Error())
	return true
}

// retryDelay returns the pause after the nth attempt.
func retryDelay(n int) time.Duration {
	return retry.Jitter(retry.Backoff{Min: 2 * firstRetryDelay, Max: maxRetryDelay}.Delay(n - 1))
}
