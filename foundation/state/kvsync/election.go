package kvsync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime/debug"
	"slices"
	"time"
)

// RunElection campaigns for lease until ctx ends, and leads whenever it holds the lease.
//
// onGained is called once per acquisition, with a context that ends with the acquisition. It may return immediately or
// work until that context ends. If it returns nil, the process remains the leader. If it fails or panics, the lease is
// released, onLost is not called, and the process waits TTL/3 before campaigning again so that a healthy peer can win.
// onLost is called once per loss, and when ctx ends while the process leads. Either callback may be nil.
//
// Leadership always ends in this order: the acquisition's context ends, onLost runs, onGained returns, and the key is
// released. If the work does not stop within TTL/3, the key is left to expire instead and an error is logged.
// RunElection neither returns nor campaigns again until the work has stopped.
func RunElection(ctx context.Context, lease *Lease, onGained func(context.Context) error, onLost func()) {
	c := campaign{lease: lease}
	lease.setTried(time.Now())
	defer lease.setTried(time.Time{})
	for ctx.Err() == nil {
		tok, err := c.win(ctx)
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return
		case lease.isForgotten():
			return
		default:
			slog.Error("election is waiting", "key", lease.key, "holder", lease.holder, "error", err)
			if !sleep(ctx, lease.ttl/pollDivisor) {
				return
			}
			continue
		}
		if healthy := lead(ctx, lease, tok, onGained, onLost); !healthy && !sleep(ctx, lease.ttl/pollDivisor) {
			return
		}
	}
}

// lead runs one term. It reports whether the process may campaign again immediately.
func lead(ctx context.Context, lease *Lease, tok Token, onGained func(context.Context) error, onLost func()) bool {
	term, cancel := context.WithCancelCause(lease.Context(ctx))
	defer cancel(ErrLost)
	lost := lease.Lost()
	handOvers := lease.acceptHandOvers()
	defer lease.rejectHandOvers()
	work := make(chan error, 1)
	go func() {
		defer close(work)
		if onGained == nil {
			work <- nil
			return
		}
		work <- catchPanic(func() error { return onGained(term) })
	}()
	running := work
	for {
		select {
		case err, returned := <-running:
			running = nil // it delivers at most one result
			if !returned {
				err = errExited
			}
			if err == nil {
				continue
			}
			if term.Err() != nil {
				continue // the work stopped because the term ended
			}
			level := slog.LevelError
			if errors.Is(err, ErrUnavailable) { // usually a short outage
				level = slog.LevelInfo
			}
			slog.Log(ctx, level, "leader task failed; stepping down", "key", lease.key, "holder", lease.holder,
				"generation", tok.Generation, "error", err)
			cancel(ErrLost)
			lease.Unlock(context.WithoutCancel(ctx), tok)
			return false
		case <-lost:
			cancel(ErrLost)
			callLost(lease, onLost)
			<-drained(work)
			lease.allowResume(tok)
			return true
		case h := <-handOvers:
			cancel(ErrLost)
			h.done <- stopThenTransfer(ctx, lease, tok, work, onLost, h.to)
			return true
		case <-ctx.Done():
			cancel(context.Cause(ctx))
			stopThen(ctx, lease, tok, work, onLost, func() { lease.Unlock(context.WithoutCancel(ctx), tok) })
			return true
		}
	}
}

// stopThen ends a term voluntarily: it waits for the work to stop and then calls release. If the work does not stop in
// time, it leaves the key to expire and returns false.
func stopThen(ctx context.Context, lease *Lease, tok Token, work <-chan error, onLost, release func()) bool {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		callLost(lease, onLost)
		<-drained(work)
	}()
	budget := time.NewTimer(lease.ttl - validity(lease.ttl))
	defer budget.Stop()
	select {
	case <-stopped:
		release()
		return true
	case <-budget.C:
		slog.Error("leader task did not stop in time; leaving the lease to expire",
			"key", lease.key, "holder", lease.holder, "generation", tok.Generation)
		lease.letExpire(tok)
		<-stopped
		return false
	}
}

// drained returns a channel that is closed when work is closed.
func drained(work <-chan error) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range work { //nolint:revive // drained
		}
	}()
	return done
}

// callLost calls onLost and recovers from its panic, because the key must still be released.
func callLost(lease *Lease, onLost func()) {
	if onLost == nil {
		return
	}
	if err := catchPanic(func() error { onLost(); return nil }); err != nil {
		slog.Error("onLost failed", "key", lease.key, "error", err)
	}
}

var (
	errPanic  = errors.New("panic")
	errExited = errors.New("the goroutine exited without returning")
)

func catchPanic(f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v\n%s", errPanic, r, debug.Stack())
		}
	}()
	return f()
}

// letExpire ends the acquisition locally and leaves its record to expire.
func (l *Lease) letExpire(tok Token) {
	l.mu.Lock()
	a := l.acq
	held := a != nil && !a.ended && l.token(a) == tok
	l.mu.Unlock()
	if !held {
		return
	}
	if a.session != nil { // other members may keep the session alive, and the record with it
		l.addOrphan(a.session, orphan{nonce: a.nonce.String(), rev: a.rev, due: true, notBefore: time.Now().Add(l.ttl)})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endLocked(a, EventReleased, "overrun")
}

// allowResume lets the next attempt replace the record of a lost term, whose work has stopped. Otherwise a stall of the
// store that just exceeds the validity would leave the key without a leader for up to another T.
func (l *Lease) allowResume(tok Token) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.acq
	if l.token(a) != tok {
		return
	}
	// Of many pending renewals, the earliest are the likeliest to be applied, so they must not be evicted.
	pending := a.pendingRenewals()
	latestFirst := func(x, y string) int { return pending[y].at.Compare(pending[x].at) }
	for _, nonce := range slices.SortedFunc(maps.Keys(pending), latestFirst) {
		l.addUnresolvedLocked(nonce)
	}
	l.addUnresolvedLocked(a.nonce.String())
}

// LastTry returns when [RunElection] last started, tried to acquire the lease, lost it or released it. It returns false
// if no RunElection is running. A follower tries at least every TTL/3, so an older time means that it is stuck, for
// example on work from its last term that does not stop.
func (l *Lease) LastTry() (time.Time, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.extras == nil {
		return time.Time{}, false
	}
	return l.extras.tried, !l.extras.tried.IsZero()
}

func (l *Lease) setTried(at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.extrasLocked().tried = at
}

// triedLocked updates LastTry if RunElection is running.
func (l *Lease) triedLocked() {
	if l.extras != nil && !l.extras.tried.IsZero() {
		l.extras.tried = time.Now()
	}
}

func (l *Lease) isForgotten() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.forgotten
}
