package kvsync

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"time"
)

// All intervals derive from the time to live, T, which is the only setting.
const (
	renewDivisor = 6  // a renewal is sent T/6 after the last successful write
	retryDivisor = 24 // a renewal without a response is repeated after T/24
	pollDivisor  = 3  // a contender reads the key at least every T/3
)

const (
	minRetry      = time.Millisecond
	unlockTimeout = 5 * time.Second
	maxUnresolved = 16 // nonces in leaseExtras.unresolved
	acquireTries  = 3
)

// validity returns how long a lease is valid after its last successful write was sent. Contenders wait for the whole
// ttl, so the remaining third is the margin for clocks that run at different rates.
func validity(ttl time.Duration) time.Duration { return ttl * 2 / 3 }

// The value of a held key is a record. Besides the holder and its time to live, it has an incarnation, which identifies
// one run of the holder's process, and a nonce, which is random for each write. A writer that gets no response reads
// the key, and recognizes its write by the nonce.

// Lease is ownership of a key that expires unless it is renewed. While held, it is renewed automatically. Within a
// process it excludes other goroutines like a sync.Mutex. It can be acquired again after it is released or lost.
//
// A Lease is safe for concurrent use.
type Lease struct {
	*leaseConfig
	key string

	mu         sync.Mutex   // guards the fields below; never held during a call to the store
	busy       bool         // an acquisition or a release is in progress
	forgotten  bool         // disabled by Close or LeaseGroup.Forget
	warned     bool         // an undecodable record has been logged
	acq        *acquisition // the latest acquisition, which may have ended
	rev        uint64       // the latest known revision of the key
	obs        *observation // the record of another holder, or nil
	watchedRev uint64       // the highest revision of the key that the group's watch has delivered
	extras     *leaseExtras // allocated on first use
}

// leaseConfig is shared by all members of a group, to keep each member small. A standalone lease has its own.
type leaseConfig struct {
	store    KVStore
	holder   string
	ttl      time.Duration
	group    *LeaseGroup // nil for a standalone lease
	sessions *sessionTracker
	closedCh chan struct{} // always closed; returned to callers who wait for something that has already happened
	onEvent  func(Event)   // replaces the store's Recorder, if set
}

func (c *leaseConfig) emit(e Event) {
	if c.onEvent != nil {
		c.onEvent(e)
		return
	}
	emit(c.store, e)
}

// leaseExtras is the state that most members of a group never need.
type leaseExtras struct {
	unresolved  []string      // nonces of this lease's writes that may be in the store although it is not held
	forgottenCh chan struct{} // closed when the lease is forgotten
	rng         *rand.Rand    // see jitter
	handOvers   chan handOver // requests to the leader that RunElection runs; nil while it does not lead
	closeOnce   sync.Once
	tried       time.Time // see LastTry; zero unless RunElection is running

	backoff time.Duration // see turnDelay
	turns   turns         // the order of the waiters

	secret   string // hashes to the nonce of the last acquiring write; see Notice
	released string // the nonce that the last received notice has released
}

func (l *Lease) extrasLocked() *leaseExtras {
	if l.extras == nil {
		l.extras = &leaseExtras{}
	}
	return l.extras
}

// acquisition is one term of holding the lease. Its mutable fields are guarded by the lease's mutex.
//
// A standalone lease renews its own key and has a renewalState. A member of a group has a session instead.
type acquisition struct {
	generation uint64
	began      int64 // when the acquiring write was sent, in Unix nanoseconds
	session    *session
	*renewalState
	rev     uint64 // revision of the last successful write
	nonce   nonce  // nonce of that write
	ended   bool
	nextID  int32                             // the next key of cancels
	cancels map[int32]context.CancelCauseFunc // cancel the contexts that Lease.Context has returned
	lost    chan struct{}                     // closed when the acquisition ends; allocated on first use
}

func (l *Lease) token(a *acquisition) Token { return Token{Holder: l.holder, Generation: a.generation} }

// renewalState tracks the renewals of a standalone lease.
type renewalState struct {
	sent    instant            // when the last successful write was sent; the lease's validity counts from here
	pending map[string]instant // when each renewal with an unknown outcome was sent, by nonce
	timer   *time.Timer        // starts keepAlive when the first renewal is due
}

// pendingRenewals returns a copy of pending. The receiver may be nil.
func (u *renewalState) pendingRenewals() map[string]instant {
	if u == nil {
		return nil
	}
	return maps.Clone(u.pending)
}

// observation is a record as a contender has seen it. The store expires nothing: a contender may take the key over once
// it has observed the same record for a whole time to live.
type observation struct {
	rev     uint64
	nonce   string
	ttl     time.Duration
	tok     Token
	session string    // the key of the holder's session, if the record belongs to a group
	since   time.Time // when the record was first seen, by the monotonic clock; zero if there is no record
}

// NewLease returns holder's lease on key with time to live ttl, not yet acquired. It does no I/O. It panics on
// programming errors: a nil store, an empty holder, a ttl that is not positive, an invalid key, or a key that already
// has a lease or claim on this store value that has not been closed.
func NewLease(store KVStore, key, holder string, ttl time.Duration) *Lease {
	mustStore(store)
	mustHolder(holder)
	mustTTL(ttl)
	mustKey(key)
	registered.addKey(store, key)
	return newLease(newLeaseConfig(store, holder, ttl), key)
}

func mustTTL(ttl time.Duration) {
	if ttl <= 0 {
		panic(fmt.Sprintf("kvsync: ttl %v is not positive: choose T only, at least 24 times the store's round trip", ttl))
	}
}

func newLeaseConfig(store KVStore, holder string, ttl time.Duration) *leaseConfig {
	closed := make(chan struct{})
	close(closed)
	sessions := newSessionTracker(store, ttl)
	return &leaseConfig{store: store, holder: holder, ttl: ttl, sessions: sessions, closedCh: closed}
}

func newLease(config *leaseConfig, key string) *Lease { return &Lease{leaseConfig: config, key: key} }

// obsLocked returns the current observation. Without one, only the revision is set.
func (l *Lease) obsLocked() observation {
	if l.obs == nil {
		return observation{rev: l.rev}
	}
	return *l.obs
}

// setObsLocked replaces the observation. One with a zero time clears it.
func (l *Lease) setObsLocked(o observation) {
	l.rev, l.obs = o.rev, nil
	if !o.since.IsZero() {
		l.obs = &o
		if o.tok.Holder != "" && o.tok.Holder != l.holder {
			l.extrasLocked().turns.observe(o.tok)
		}
	}
}

// Key returns the lease's key.
func (l *Lease) Key() string { return l.key }

// Holder returns the name that this Lease acquires the key for.
func (l *Lease) Holder() string { return l.holder }

// TTL returns the lease's time to live.
func (l *Lease) TTL() time.Duration { return l.ttl }

// Held reports whether this process holds the lease now. It reads the clock, so it returns false after the deadline
// even if the process has been paused since the last renewal.
func (l *Lease) Held() bool { return l.ValidFor() > 0 }

// ValidFor returns how long the lease remains valid without another renewal, or 0 if it is not held.
func (l *Lease) ValidFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.validForLocked(readClock())
}

func (l *Lease) validForLocked(now instant) time.Duration {
	if l.acq == nil || l.acq.ended {
		return 0
	}
	if l.acq.session != nil {
		return l.acq.session.lease.ValidFor()
	}
	return max(0, validity(l.ttl)-l.acq.sent.heldSince(now))
}

// Token returns the token of the current acquisition, or false if the lease is not held.
func (l *Lease) Token() (Token, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.validForLocked(readClock()) <= 0 {
		return Token{}, false
	}
	return l.token(l.acq), true
}

// Since returns when the write that acquired the lease was sent, or false if the lease is not held. Use it for display
// only, not for decisions.
func (l *Lease) Since() (time.Time, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.validForLocked(readClock()) <= 0 {
		return time.Time{}, false
	}
	return time.Unix(0, l.acq.began), true
}

// Lost returns a channel that is closed when the current acquisition is lost or unlocked. Each acquisition has its own
// channel. Before the first acquisition, the channel is already closed.
func (l *Lease) Lost() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lostLocked(l.acq)
}

func (l *Lease) lostLocked(a *acquisition) <-chan struct{} {
	switch {
	case a == nil, a.ended && a.lost == nil:
		return l.closedCh
	case a.lost == nil:
		a.lost = make(chan struct{})
	}
	return a.lost
}

// Context returns a child of parent that is cancelled with cause [ErrLost] when the current acquisition ends. If the
// lease is not held, the context is already cancelled.
func (l *Lease) Context(parent context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(parent)
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.acq
	if l.validForLocked(readClock()) <= 0 {
		cancel(ErrLost)
		return ctx
	}
	id := a.nextID
	a.nextID++
	if a.cancels == nil {
		a.cancels = map[int32]context.CancelCauseFunc{}
	}
	a.cancels[id] = cancel
	context.AfterFunc(ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(a.cancels, id)
	})
	return ctx
}

// TryLock acquires the lease without waiting for it to become free. It returns a *[HeldError] if another holder or this
// process already holds it, and [ErrUnavailable] if the store could not be reached. It returns [ErrUnknownOutcome] if
// the write may still be applied; the next TryLock on this Lease then adopts that write, and other contenders wait one
// TTL.
func (l *Lease) TryLock(ctx context.Context) (Token, error) {
	l.mu.Lock()
	if l.acq != nil && !l.acq.ended && l.validForLocked(readClock()) <= 0 {
		l.endLocked(l.acq, EventLost, "expired") // keepAlive has not noticed yet, for example after a suspend
	}
	switch {
	case l.forgotten:
		l.mu.Unlock()
		return Token{}, fmt.Errorf("lease %s was closed: %w", l.key, ErrLost)
	case l.busy || l.acq != nil && !l.acq.ended:
		err := &HeldError{Key: l.key, Current: Token{Holder: l.holder}}
		if l.acq != nil {
			err.Current = l.token(l.acq)
		}
		l.mu.Unlock()
		return Token{}, err
	}
	l.busy = true
	l.mu.Unlock()

	tok, err := l.acquire(ctx)

	if forgotten := l.finishOperation(ctx); err == nil && forgotten { // forgotten while the write was in flight
		l.Unlock(ctx, tok)
		return Token{}, fmt.Errorf("lease %s was closed: %w", l.key, ErrLost)
	}
	return tok, err
}

// finishOperation clears busy after an acquisition or a release, and reports whether the lease was forgotten meanwhile.
// It also closes the group's session if no member needs it. If ctx has ended, monitorSession does that later.
func (l *Lease) finishOperation(ctx context.Context) (forgotten bool) {
	l.mu.Lock()
	l.busy = false
	forgotten = l.forgotten
	held := l.acq != nil && !l.acq.ended
	l.mu.Unlock()
	if l.group != nil && !held && ctx.Err() == nil {
		l.group.closeIdleSession(ctx)
	}
	return forgotten
}

// endLocked ends an acquisition unless it has already ended. It cancels the contexts first, so that no work continues
// after a caller has seen Lost fire.
func (l *Lease) endLocked(a *acquisition, kind EventKind, reason string) {
	if a.ended {
		return
	}
	a.ended = true
	l.triedLocked()
	if a.renewalState != nil && a.timer != nil {
		a.timer.Stop()
	}
	for _, cancel := range a.cancels {
		cancel(ErrLost)
	}
	clear(a.cancels)
	if a.lost != nil {
		close(a.lost)
	}
	l.emit(Event{Kind: kind, Key: l.key, Token: l.token(a), Reason: reason})
}

// lose ends an acquisition that was not released.
func (l *Lease) lose(a *acquisition, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endLocked(a, EventLost, reason)
}

// Do acquires the lease as [Lease.Lock] does and calls fn with a context that ends with the acquisition. It releases
// the lease after fn returns or panics. If the lease is lost while fn runs, Do returns [ErrLost] joined with fn's
// error.
func (l *Lease) Do(ctx context.Context, fn func(context.Context, Token) error) error {
	tok, err := l.Lock(ctx)
	if err != nil {
		return err
	}
	lctx, cancel := context.WithCancel(l.Context(ctx))
	defer l.Unlock(context.WithoutCancel(ctx), tok)
	defer cancel()
	err = fn(lctx, tok)
	if held, ok := l.Token(); !ok || held != tok {
		return errors.Join(err, fmt.Errorf("lease %s: %w", l.key, ErrLost))
	}
	return err
}

func (l *Lease) addUnresolvedLocked(nonce string) {
	r := l.extrasLocked()
	r.unresolved = append(r.unresolved, nonce)
	if len(r.unresolved) > maxUnresolved {
		r.unresolved = r.unresolved[len(r.unresolved)-maxUnresolved:]
	}
}

// jitter returns a random duration of at most d. The seed comes from the incarnation, the holder and the key, which
// makes simulations repeatable.
func (l *Lease) jitter(d time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.extrasLocked()
	if r.rng == nil {
		name, _, _ := strings.Cut(l.key, sessionName) // the rest of a session's key is random
		h := fnv.New64a()
		_, _ = h.Write([]byte(incarnationOf(l.store) + " " + l.holder))
		seed := h.Sum64()
		_, _ = h.Write([]byte(name))
		r.rng = rand.New(rand.NewPCG(seed, h.Sum64()))
	}
	return time.Duration(r.rng.Int64N(int64(d) + 1))
}

func retryAfter(ttl time.Duration) time.Duration { return max(minRetry, ttl/retryDivisor) }

// sleep waits for d or until ctx ends, and reports whether it waited the whole time.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
