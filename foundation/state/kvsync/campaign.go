package kvsync

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	firstJitter = 20 * time.Millisecond
	maxJitter   = 640 * time.Millisecond
	// maxBackoff exceeds maxJitter because turnDelay divides the backoff by the handovers that a waiter has seen.
	maxBackoff = 20 * time.Second
	// firstRetry follows a failed attempt, and doubles up to T/24.
	firstRetry = 16 * time.Millisecond
	// busyPoll is the wait for another goroutine's acquisition or release.
	busyPoll = 5 * time.Millisecond
)

// Lock blocks until it acquires the lease. It retries when the key is freed, one TTL after the last write that it saw,
// and at least every TTL/3. If another goroutine of this process holds the lease, Lock waits as for a sync.Mutex. It
// fails only when ctx ends, or with an error that waiting cannot fix: the store regressed, or the lease was closed
// or removed with [LeaseGroup.Forget].
func (l *Lease) Lock(ctx context.Context) (Token, error) {
	c := campaign{lease: l}
	return c.win(ctx)
}

// campaign is the state of a waiter, which RunElection keeps from one term to the next.
type campaign struct {
	lease *Lease
	raced bool          // the current attempt follows a release, so other waiters may be trying too
	seen  int           // handovers to others since this wait began
	retry time.Duration // the delay after the last failed attempt

	notices <-chan Notice // nil unless the lease uses notices
	reply   func()        // answers the last notice
}

// win blocks until the lease is acquired.
func (c *campaign) win(ctx context.Context) (Token, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.notices, c.reply = nil, func() {}
	w := c.lease.watch(ctx)
	defer w.stop()
	following := false
	for {
		tok, err := c.try(ctx)
		switch {
		case err == nil:
			c.reply()
			c.lease.recordWin(tok)
			c.seen = 0
			return tok, nil
		case ctx.Err() != nil:
			return Token{}, fmt.Errorf("lock lease %s: %w", c.lease.key, context.Cause(ctx))
		case errors.Is(err, ErrLost), errors.Is(err, ErrStoreRegressed):
			return Token{}, err
		case c.lease.waitForLocalHolder(ctx):
			continue
		}
		if _, held := errors.AsType[*HeldError](err); held {
			if c.raced {
				c.lease.increaseBackoff()
			}
			c.retry, c.raced = 0, false
			if g := c.lease.group; g != nil && !following {
				following = true
				defer g.sessions.follow(g.sessionPrefix)()
			}
			c.wait(ctx, w)
			continue
		}
		c.retry = min(max(2*c.retry, firstRetry), retryAfter(c.lease.ttl))
		if !sleep(ctx, c.retry+c.lease.jitter(c.retry/4)) {
			return Token{}, fmt.Errorf("lock lease %s: %w", c.lease.key, context.Cause(ctx))
		}
	}
}

// turnDelay returns how long to wait before trying for a key that was released, which avoids a thundering herd. seen is
// the number of handovers to others since the wait began.
//
// A lease that has held the key before waits for its turn. A new one waits for a random part of its backoff, and for
// less the longer it has waited. The backoff starts at 0, doubles with each lost race and halves with each win. About
// half of all attempts then succeed, however many contenders there are.
func (l *Lease) turnDelay(seen int) time.Duration {
	l.mu.Lock()
	r := l.extrasLocked()
	before, known := r.turns.before()
	turn := r.turns.length()
	backoff := r.backoff
	l.mu.Unlock()
	switch {
	case known && before > 0:
		return min(maxJitter, time.Duration(before)*turn) + l.jitter(turn/4)
	case known || backoff == 0:
		return 0
	}
	return l.jitter(min(maxJitter, backoff/time.Duration(1+seen)))
}

func (l *Lease) increaseBackoff() {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.extrasLocked()
	r.backoff = min(max(2*r.backoff, firstJitter), maxBackoff)
}

func (l *Lease) recordWin(tok Token) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := &l.extrasLocked().turns
	t.mine, t.free = tok.Generation, false
	if l.extras.backoff /= 2; l.extras.backoff < firstJitter {
		l.extras.backoff = 0
	}
}

// try calls TryLock with a timeout of T. A later response could not grant the lease anyway.
func (c *campaign) try(ctx context.Context) (Token, error) {
	ctx, cancel := context.WithTimeout(ctx, c.lease.ttl)
	defer cancel()
	c.lease.mu.Lock()
	c.lease.triedLocked()
	c.lease.mu.Unlock()
	return c.lease.TryLock(ctx)
}

// waitForLocalHolder waits if another goroutine holds the lease or is working on it, and reports whether it did.
func (l *Lease) waitForLocalHolder(ctx context.Context) bool {
	l.mu.Lock()
	busy := l.busy
	live := l.acq != nil && !l.acq.ended
	lost := l.lostLocked(l.acq)
	l.mu.Unlock()
	if live {
		select {
		case <-lost:
		case <-ctx.Done():
		}
		return true
	}
	return busy && sleep(ctx, busyPoll)
}

// wait returns when an attempt may succeed because the key was released or its record has expired, and otherwise after
// at most T/3, in case the watch is silent.
func (c *campaign) wait(ctx context.Context, w *leaseWatch) {
	l := c.lease
	gone := l.forgottenSignal()
	poll := time.Now().Add(l.ttl/pollDivisor - l.jitter(l.ttl/(4*pollDivisor)))
	timer := time.NewTimer(0)
	defer timer.Stop()
	freed := false
	for {
		if c.notices == nil {
			c.notices = l.listen(ctx)
		}
		if !freed && l.releasedAt() != 0 {
			freed, poll = true, time.Now().Add(l.turnDelay(c.seen))
		}
		until := time.Until(poll)
		if at, ok := l.expiresAt(); ok && !freed {
			until = min(until, time.Until(at))
		}
		timer.Reset(max(0, until))
		select {
		case <-ctx.Done():
			return
		case <-gone:
			return
		case <-timer.C:
			c.raced = freed
			w.reopen(ctx)
			return
		case n := <-c.notices:
			l.recordNotice(n)
			c.reply = n.Answer
		case u, ok := <-w.updates:
			switch {
			case !ok:
				w.broken()
			case l.observe(u):
				after := l.turnDelay(c.seen)
				if after == 0 || !u.Deleted { // no other waiters, first in turn, or transferred to this holder
					c.raced = u.Deleted
					return
				}
				if !freed { // otherwise a notice has already started the delay
					freed, poll = true, time.Now().Add(after)
				}
			case freed && !u.Deleted:
				// Another waiter was faster, so this one skips its attempt.
				c.seen++
				freed = false
				poll = time.Now().Add(l.ttl/pollDivisor - l.jitter(l.ttl/(4*pollDivisor)))
			}
		}
	}
}

// forgottenSignal returns a channel that is closed when the lease is forgotten.
func (l *Lease) forgottenSignal() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.forgotten {
		return l.closedCh
	}
	r := l.extrasLocked()
	if r.forgottenCh == nil {
		r.forgottenCh = make(chan struct{})
	}
	return r.forgottenCh
}

// expiresAt returns when the observed record may be taken over.
func (l *Lease) expiresAt() (time.Time, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.obs == nil {
		return time.Time{}, false
	}
	if l.obs.session != "" {
		return l.sessions.expiresAt(l.obs.session)
	}
	return l.obs.since.Add(max(l.ttl, l.obs.ttl)), true
}

// observe records an update from the watch, and reports whether an attempt may succeed now. Updates affect only the
// waiting: they never grant the lease.
func (l *Lease) observe(u Update) (tryNow bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if u.Rev < l.rev {
		return false
	}
	if u.Deleted {
		l.setObsLocked(observation{rev: u.Rev})
		l.extrasLocked().turns.free = true
		return true
	}
	rec, err := decodeRecord(u.Value)
	if u.Rev == l.rev && l.obs != nil {
		return false
	}
	l.setObsLocked(observation{
		rev: u.Rev, nonce: rec.Nonce, ttl: rec.ttl(), tok: rec.token(u.Rev), session: rec.Session, since: time.Now(),
	})
	return err == nil && rec.transferred() && rec.Holder == l.holder
}

// leaseWatch watches a key or prefix. It is only an optimization, so it may be missing or silent.
type leaseWatch struct {
	store   KVStore
	key     string // or prefix
	ttl     time.Duration
	updates <-chan Update // nil unless the watch is open
	cancel  context.CancelFunc
}

func (l *Lease) watch(ctx context.Context) *leaseWatch {
	w := &leaseWatch{store: l.store, key: l.key, ttl: l.ttl}
	w.reopen(ctx)
	return w
}

// reopen opens the watch unless it is open. A stuck store delays it by at most T/24.
func (w *leaseWatch) reopen(ctx context.Context) {
	watcher, ok := w.store.(Watcher)
	if !ok || w.updates != nil {
		return
	}
	wctx, cancel := context.WithCancel(ctx)
	open, done := context.WithTimeout(ctx, retryAfter(w.ttl))
	defer done()
	updates, err := bounded(open, w.store, func() (<-chan Update, error) { return watcher.Watch(wctx, w.key) })
	if err != nil {
		cancel()
		return
	}
	w.updates, w.cancel = updates, cancel
}

func (w *leaseWatch) broken() {
	w.stop()
	w.updates = nil
}

func (w *leaseWatch) stop() {
	if w.cancel != nil {
		w.cancel()
		w.cancel = nil
	}
}
