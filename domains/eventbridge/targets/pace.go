package targets

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
)

const (
	// maxPaceWait is how long a delivery may occupy a worker while it waits for its turn.
	maxPaceWait = time.Second
	// maxPostponement lets a backlog notice that its destination's rate was raised.
	maxPostponement = 10 * time.Minute
)

// pacer spaces this node's requests to each API destination.
type pacer struct {
	mu    sync.Mutex
	lanes map[string]*lane
}

type lane struct {
	// next is the first free turn.
	next time.Time
	// backlog is when the last postponed delivery returns. They return at the destination's rate, not all at once.
	backlog time.Time
}

// take returns the time until a delivery's turn. If that is too long to wait, it reserves nothing and returns when
// the delivery should try again.
func (p *pacer) take(arn string, perSecond int, now time.Time) (wait time.Duration, reserved bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.lanes[arn]
	if l == nil {
		maps.DeleteFunc(p.lanes, func(_ string, l *lane) bool { return l.next.Before(now) && l.backlog.Before(now) })
		l = &lane{}
		p.lanes[arn] = l
	}
	interval := time.Second / time.Duration(perSecond)
	wait = max(l.next.Sub(now), 0)
	if wait <= maxPaceWait {
		l.next = now.Add(wait + interval)
		return wait, true
	}
	wait = min(max(wait, l.backlog.Sub(now)+interval), maxPostponement)
	l.backlog = now.Add(wait)
	return wait, false
}

// pace applies an API destination's rate limit before the nth attempt. If the attempt must not be made now, it
// returns false and the handler's result.
func (p *Dispatcher) pace(ctx context.Context, d *Delivery, n int) (result time.Duration, proceed bool) {
	kind, _ := KindOf(d.Target.ARN, p.opts.Host.Region)
	left := p.opts.Host.Clock.Remaining(d.Time, d.Target.MaxAge)
	if kind != Destination || p.opts.Endpoint == nil || left <= 0 {
		return 0, true
	}
	to, err := p.opts.Endpoint(ctx, d)
	if err != nil {
		return 0, true // the attempt reports it
	}
	wait, reserved := p.pacer.take(d.Target.ARN, to.RatePerSecond, time.Now())
	if reserved {
		select {
		case <-time.After(wait):
			return 0, true
		case <-ctx.Done():
			return firstRetryDelay, false
		}
	}
	// The queue counts every receipt as an attempt, so a new item keeps the wait from using up the target's retries.
	d.EarlierAttempts = n - 1
	item := sqsapi.Item{Account: d.Account, Body: d.encode(), Delay: min(wait, left), Continuation: true}
	if p.opts.Queues.Enqueue(ctx, p.opts.Queue, item) != nil {
		return item.Delay, false
	}
	return sqsapi.Done, false
}
