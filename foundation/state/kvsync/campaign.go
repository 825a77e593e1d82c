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
	maxCrowd    = 20 * time.Second      // of what maxJitter bounds: a long wait takes a small part of it
	firstRetry  = 16 * time.Millisecond // after a try that failed, doubling up to T/24
	busyPause   = 5 * time.Millisecond  // between looks at a release or acquisition of this process
)

// Lock blocks until it acquires the lease. It retries when the key is freed, one TTL after the last write that it saw,
// and at least every TTL/3. If another goroutine of this process holds the lease, Lock waits as for a sync.Mutex. It
// fails only when ctx ends, or with an error that waiting cannot fix: the store regressed, or the lease was removed
// with [LeaseGroup.Forget].
func (l *Lease) Lock(ctx context.Context) (Token, error) {
	c := campaign{lease: l}
	return c.win(ctx)
}

// campaign waits for a lease again and again.
type campaign struct {
	lease *Lease
	raced bool          // the try under way is one for a key that was freed
	seen  int           // hand-overs to others since this wait began
	retry time.Duration // pause after the next try that fails

	notices <-chan Notice // of this wait; nil without any
	answer  func()        // of the last one
}

// win waits until the lease is acquired.
func (c *campaign) win(ctx context.Context) (Token, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.notices, c.answer = nil, func() {}
	w := c.lease.watch(ctx)
	defer w.stop()
	for {
		tok, err := c.try(ctx)
		switch {
		case err == nil:
			c.answer()
			c.lease.raceWon(tok)
			c.seen = 0
			return tok, nil
		case ctx.Err() != nil:
			return Token{}, fmt.Errorf("lock lease %s: %w", c.lease.key, context.Cause(ctx))
		case errors.Is(err, ErrLost), errors.Is(err, ErrStoreRegressed):
			return Token{}, err
		case c.lease.waitHere(ctx):
			continue
		}
		if _, held := errors.AsType[*HeldError](err); held {
			if c.raced {
				c.lease.raceLost()
			}
			c.retry, c.raced = 0, false
			c.wait(ctx, w)
			continue
		}
		c.retry = min(max(2*c.retry, firstRetry), retryAfter(c.lease.ttl))
		if !pause(ctx, c.retry+c.lease.jitter(c.retry/4)) {
			return Token{}, fmt.Errorf("lock lease %s: %w", c.lease.key, context.Cause(ctx))
		}
	}
}

// race is how long this lease waits before it tries to get a key that was freed; seen are the hand-overs to others since
// it began to wait. Who has had the key before waits for its turn (turns). Who has just come waits for a random while, and
// the longer it has waited, the less: at most crowd, which is 0 until such a race was lost, doubles with each try that was
// in vain and halves with each one that was not, so that in a crowd of any size about one try is in vain for each that is
// not.
func (l *Lease) race(seen int) time.Duration {
	l.mu.Lock()
	r := l.rareLocked()
	before, known := r.turns.before()
	turn := r.turns.length()
	crowd := r.crowd
	l.mu.Unlock()
	switch {
	case known && before > 0:
		return min(maxJitter, time.Duration(before)*turn) + l.jitter(turn/4)
	case known || crowd == 0:
		return 0
	}
	return l.jitter(min(maxJitter, crowd/time.Duration(1+seen)))
}

func (l *Lease) raceLost() {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.rareLocked()
	r.crowd = min(max(2*r.crowd, firstJitter), maxCrowd)
}

func (l *Lease) raceWon(tok Token) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := &l.rareLocked().turns
	t.mine, t.free = tok.Generation, false
	if l.rare.crowd /= 2; l.rare.crowd < firstJitter {
		l.rare.crowd = 0
	}
}

// try is one TryLock that a stuck store cannot hold for good: an answer that takes T grants nothing.
func (c *campaign) try(ctx context.Context) (Token, error) {
	ctx, cancel := context.WithTimeout(ctx, c.lease.ttl)
	defer cancel()
	c.lease.mu.Lock()
	c.lease.triedLocked()
	c.lease.mu.Unlock()
	return c.lease.TryLock(ctx)
}

// waitHere reports whether this very process was in the way, after waiting until it is no more.
func (l *Lease) waitHere(ctx context.Context) bool {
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
	return busy && pause(ctx, busyPause)
}

// wait returns when a try may succeed: the key was freed, the observed record has gone unchanged for
// its time to live, or the backstop's turn has come.
func (c *campaign) wait(ctx context.Context, w *leaseWatch) {
	l := c.lease
	gone := l.goneAway()
	poll := time.Now().Add(l.ttl/pollPart - l.jitter(l.ttl/(4*pollPart)))
	timer := time.NewTimer(0)
	defer timer.Stop()
	freed := false
	for {
		if c.notices == nil {
			c.notices = l.listen(ctx)
		}
		if !freed && l.releasedAt() != 0 {
			freed, poll = true, time.Now().Add(l.race(c.seen))
		}
		until := time.Until(poll)
		if at, ok := l.expires(); ok && !freed {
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
			l.hear(n)
			c.answer = n.Answer
		case u, ok := <-w.updates:
			switch {
			case !ok:
				w.broken()
			case l.observe(u):
				after := l.race(c.seen)
				if after == 0 || !u.Deleted { // alone so far, its turn, or given to this one
					c.raced = u.Deleted
					return
				}
				if !freed { // else the delete follows a notice
					freed, poll = true, time.Now().Add(after)
				}
			case freed && !u.Deleted:
				// Somebody was faster: nothing is sent.
				c.seen++
				freed = false
				poll = time.Now().Add(l.ttl/pollPart - l.jitter(l.ttl/(4*pollPart)))
			}
		}
	}
}

// goneAway is closed when the lease is forgotten by its group.
func (l *Lease) goneAway() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dead {
		return l.closed
	}
	r := l.rareLocked()
	if r.gone == nil {
		r.gone = make(chan struct{})
	}
	return r.gone
}

// expires is when the observed record may be taken over.
func (l *Lease) expires() (time.Time, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.obs == nil {
		return time.Time{}, false
	}
	if l.obs.session != "" {
		return l.morgue.expires(l.obs.session)
	}
	return l.obs.since.Add(max(l.ttl, l.obs.ttl)), true
}

// observe folds a pushed update into the observation and reports whether a try may succeed now. An
// update is only a hint: what it says is believed for waiting, never for granting.
func (l *Lease) observe(u Update) (tryNow bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if u.Rev < l.rev {
		return false
	}
	if u.Deleted {
		l.setObsLocked(observation{rev: u.Rev})
		l.rareLocked().turns.free = true
		return true
	}
	rec, err := decodeRecord(u.Value)
	if u.Rev == l.rev && l.obs != nil {
		return false
	}
	l.setObsLocked(observation{rev: u.Rev, nonce: rec.Nonce, ttl: rec.ttl(), tok: rec.token(u.Rev), session: rec.Session, since: time.Now()})
	return err == nil && rec.transferred() && rec.Holder == l.holder
}

// leaseWatch is a watch of a key or prefix that may be missing or silent: it only speeds things up.
type leaseWatch struct {
	store   KVStore
	key     string // or prefix
	ttl     time.Duration
	updates <-chan Update // nil while there is none
	cancel  context.CancelFunc
}

func (l *Lease) watch(ctx context.Context) *leaseWatch {
	w := &leaseWatch{store: l.store, key: l.key, ttl: l.ttl}
	w.reopen(ctx)
	return w
}

// reopen opens the watch if there is none. It bounds the opening, so that a stuck store delays a try
// by a fraction of T only.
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
