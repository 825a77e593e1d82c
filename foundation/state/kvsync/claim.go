package kvsync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	claimTries = 3
	claimRetry = 5 * time.Millisecond
)

// Claim is ownership of a key without expiry. It is held until it is unlocked, taken over with the current token, or
// broken with [Break]. A claim outlives its process, and a successor can adopt it (see [Claim.TryLock]).
//
// A Claim is safe for concurrent use.
type Claim struct {
	store  KVStore
	key    string
	holder string

	// unregister frees the key for another Claim. It is nil for the result of ClaimGroup.For.
	unregister func()
	closed     bool // guarded by calling

	calling chan struct{} // a cancellable mutex that is held for a whole call; needed to change tok and rev
	mu      sync.Mutex    // guards the fields below; never held during a call to the store
	tok     Token         // zero unless this Claim holds the key
	rev     uint64        // the last known revision of tok's record
}

// NewClaim returns holder's claim on key, not yet acquired. It does no I/O. It panics on the same programming errors as
// [NewLease].
func NewClaim(store KVStore, key, holder string) *Claim {
	mustStore(store)
	mustHolder(holder)
	mustKey(key)
	registered.addKey(store, key)
	c := newClaim(store, key, holder)
	c.unregister = func() { registered.removeKey(store, key) }
	return c
}

// Close frees the key for another [NewClaim] or [NewLease], or removes the claim from its group. It waits for a call
// that is in progress, and later calls of TryLock, TakeOver and Unlock fail with [ErrLost]. Close does not unlock: a
// claim outlives its process, and so also this value.
func (c *Claim) Close() {
	c.calling <- struct{}{}
	defer func() { <-c.calling }()
	if !c.closed && c.unregister != nil {
		c.unregister()
	}
	c.closed = true
}

// checkOpen must be called with calling held. It releases it if the claim is closed.
func (c *Claim) checkOpen() error {
	if !c.closed {
		return nil
	}
	<-c.calling
	return fmt.Errorf("claim %s was closed: %w", c.key, ErrLost)
}

func newClaim(store KVStore, key, holder string) *Claim {
	return &Claim{store: store, key: key, holder: holder, calling: make(chan struct{}, 1)}
}

// held returns the token that this Claim holds, and the last known revision of its record.
func (c *Claim) held() (Token, uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tok, c.rev
}

// beginCall waits until no other goroutine is using the claim, and returns what it holds.
func (c *Claim) beginCall(ctx context.Context) (mine Token, rev uint64, err error) {
	select {
	case c.calling <- struct{}{}:
		mine, rev = c.held()
		return mine, rev, c.checkOpen()
	case <-ctx.Done():
		return Token{}, 0,
			fmt.Errorf("claim %s: another call is in progress: %w", c.key, unavailable(context.Cause(ctx)))
	}
}

func (c *Claim) endCall(tok Token, rev uint64) {
	c.mu.Lock()
	c.tok, c.rev = tok, rev
	c.mu.Unlock()
	<-c.calling
}

// TryLock acquires the claim. It adopts an existing claim of the same holder if this incarnation wrote it, or one that
// the store proves dead (see [Identity]). It returns a *[HeldError] if anyone else holds the claim, including another
// goroutine of this process.
//
// If a write gets no response, TryLock tries to undo it for up to 5 s, even after ctx has ended. If the store stays
// unreachable for that long, this holder may own the claim, and its next TryLock adopts it.
func (c *Claim) TryLock(ctx context.Context) (Token, error) {
	select {
	case c.calling <- struct{}{}:
	default:
		mine, _ := c.held()
		return Token{}, c.heldLocally(mine)
	}
	if err := c.checkOpen(); err != nil {
		return Token{}, err
	}
	if mine, rev := c.held(); mine != (Token{}) {
		c.endCall(mine, rev)
		return Token{}, c.heldLocally(mine)
	}
	tok, rev, err := c.acquire(ctx)
	c.endCall(tok, rev)
	if err != nil {
		return Token{}, err
	}
	return tok, nil
}

func (c *Claim) heldLocally(mine Token) error {
	return &HeldError{Key: c.key, Current: Token{Holder: c.holder, Generation: mine.Generation}}
}

func (c *Claim) acquire(ctx context.Context) (Token, uint64, error) {
	inc := incarnationOf(c.store)
	var at, generation uint64 // of the record to adopt; 0 to create
	var unresolved []string   // nonces of creates that may still be applied, and of their adoptions
	createdHere := true       // false while adopting an earlier call's record
	for range claimTries {
		rec := record{Holder: c.holder, Generation: generation, Incarnation: inc, Nonce: newNonce()}
		o := swap(ctx, c.store, c.key, rec, at)
		if o.applied {
			tok := rec.token(o.rev)
			c.record(EventAcquired, tok, map[bool]string{true: "created", false: "adopted"}[at == 0])
			return tok, o.rev, nil
		}
		if createdHere && (o.unknown || o.err == nil) { // a deposed leader can reject a write that is stored
			unresolved = append(unresolved, rec.Nonce)
		}
		if o.read == nil || o.read.err != nil {
			c.undoCreates(ctx, unresolved)
			return Token{}, 0, c.failed("acquire", o)
		}
		read := o.read
		at, generation = 0, 0
		createdHere = read.absent || slices.Contains(unresolved, read.rec.Nonce)
		switch {
		case read.absent: // released, or our write is delayed; only one create can succeed
			continue
		case read.undecodable:
			return Token{}, 0, c.undecodable(read.rev)
		case read.rec.Holder == c.holder && (read.rec.Incarnation == inc || provenDead(c.store, read.rec.Incarnation)):
			at, generation = read.rev, read.rec.token(read.rev).Generation
		default:
			return Token{}, 0, &HeldError{Key: c.key, Current: read.rec.token(read.rev)}
		}
	}
	c.undoCreates(ctx, unresolved)
	return Token{}, 0, fmt.Errorf("acquire claim %s: every write was refused: %w", c.key, ErrUnavailable)
}

// undoCreates deletes the record of a create whose outcome is unknown, or makes that write impossible. Claims do not
// expire, so one that nobody knows about would block the key forever.
func (c *Claim) undoCreates(ctx context.Context, unresolved []string) {
	if len(unresolved) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
	defer cancel()
	for wait := claimRetry; ; wait = min(2*wait, maxJitter) {
		rec := record{Holder: c.holder, Incarnation: incarnationOf(c.store), Nonce: newNonce()}
		unresolved = append(unresolved, rec.Nonce)
		o := swap(ctx, c.store, c.key, rec, 0)
		rev := o.rev
		if o.read != nil && o.read.err == nil && !o.read.absent {
			if !slices.Contains(unresolved, o.read.rec.Nonce) {
				return // another holder has it
			}
			rev = o.read.rev
		}
		if rev > 0 && remove(ctx, c.store, c.key, rev) == nil || !sleep(ctx, wait) {
			return
		}
	}
}

// Unlock releases the claim if it is still held with tok. It returns [ErrLost] if the key is gone or has another owner.
// That includes a release that the store has applied but reported as rejected. After any other error, assume that the
// claim is still held.
func (c *Claim) Unlock(ctx context.Context, tok Token) error {
	mine, held, err := c.beginCall(ctx)
	if err != nil {
		return err
	}
	rev := held
	if mine != tok {
		rev = tok.Generation // a claim's record is written once, unless it was adopted
	}
	err = c.free(ctx, tok, rev)
	switch {
	case mine != tok:
		c.endCall(mine, held)
	case err == nil || errors.Is(err, ErrLost):
		c.endCall(Token{}, 0)
	default:
		c.endCall(mine, rev)
	}
	if err == nil {
		c.record(EventReleased, tok, "unlocked")
	}
	return err
}

func (c *Claim) free(ctx context.Context, tok Token, rev uint64) error {
	var last error
	unknown := false // a delete was sent, and its outcome is unknown
	for range claimTries {
		err := remove(ctx, c.store, c.key, rev)
		switch {
		case err == nil, unknown && errors.Is(err, ErrNotFound):
			return nil
		case errors.Is(err, ErrNotFound):
			return fmt.Errorf("unlock claim %s: %w", c.key, ErrLost)
		case errors.Is(err, ErrStoreRegressed):
			return fmt.Errorf("unlock claim %s: %w", c.key, err)
		}
		refused := errors.Is(err, ErrRevisionMismatch)
		unknown = unknown || !refused
		read := load(ctx, c.store, c.key)
		switch {
		case read.err != nil:
			if refused {
				err = read.err
			}
			return fmt.Errorf("unlock claim %s: %w", c.key, unavailable(err))
		case read.absent && unknown:
			return nil // our delete was applied
		case read.absent, read.undecodable, read.rec.token(read.rev) != tok:
			return fmt.Errorf("unlock claim %s: %w", c.key, ErrLost)
		}
		rev, last = read.rev, err
		if !sleep(ctx, claimRetry) {
			break
		}
	}
	return fmt.Errorf("unlock claim %s: %w", c.key, unavailable(last))
}

// TakeOver moves the claim to this holder if its current token is exactly from. Otherwise it returns a *[HeldError]
// with the current token, which is zero if the claim is free.
func (c *Claim) TakeOver(ctx context.Context, from Token) (Token, error) {
	mine, rev, err := c.beginCall(ctx)
	if err != nil {
		return Token{}, err
	}
	tok, newRev, err := c.takeOver(ctx, from)
	if err != nil {
		c.endCall(mine, rev)
		return Token{}, err
	}
	c.endCall(tok, newRev)
	return tok, nil
}

func (c *Claim) takeOver(ctx context.Context, from Token) (Token, uint64, error) {
	read := load(ctx, c.store, c.key)
	sent := map[string]bool{}
	unknown := false // an attempt may have been applied; a deposed leader can reject a write that is stored
	for range claimTries {
		switch {
		case read.err != nil:
			return Token{}, 0, fmt.Errorf("take over claim %s: %w", c.key, read.err)
		case read.absent:
			return Token{}, 0, &HeldError{Key: c.key}
		case read.undecodable:
			return Token{}, 0, c.undecodable(read.rev)
		case sent[read.rec.Nonce]: // an earlier attempt was applied
			return read.rec.token(read.rev), read.rev, nil
		case read.rec.token(read.rev) != from:
			return Token{}, 0, &HeldError{Key: c.key, Current: read.rec.token(read.rev)}
		}
		rec := record{Holder: c.holder, Incarnation: incarnationOf(c.store), Nonce: newNonce()}
		sent[rec.Nonce] = true
		o := swap(ctx, c.store, c.key, rec, read.rev)
		if o.applied {
			tok := rec.token(o.rev)
			c.record(EventTookOver, tok, "claim")
			return tok, o.rev, nil
		}
		unknown = unknown || o.unknown || o.err == nil
		if o.read == nil || o.read.err != nil {
			if unknown && !o.unknown {
				o.unknown, o.err = true, fmt.Errorf("%w: %w", ErrUnknownOutcome, o.cause())
			}
			return Token{}, 0, c.failed("take over", o)
		}
		read = *o.read
	}
	return Token{}, 0, fmt.Errorf("take over claim %s: no write was confirmed: %w", c.key, ErrUnknownOutcome)
}

// Holder returns the token of the claim's current owner, or false if the claim is free.
func (c *Claim) Holder(ctx context.Context) (Token, bool, error) {
	read := load(ctx, c.store, c.key)
	switch {
	case read.err != nil:
		return Token{}, false, fmt.Errorf("read claim %s: %w", c.key, read.err)
	case read.absent:
		return Token{}, false, nil
	case read.undecodable:
		return Token{}, false, c.undecodable(read.rev)
	}
	return read.rec.token(read.rev), true, nil
}

func (c *Claim) failed(what string, o writeResult) error {
	if o.unknown {
		c.record(EventUnknown, Token{Holder: c.holder}, what)
	}
	return fmt.Errorf("%s claim %s: %w", what, c.key, o.cause())
}

func (c *Claim) undecodable(rev uint64) error {
	return fmt.Errorf(
		"claim %s: %w at revision %d: inspect it with `locks show`, free it with `locks break %s --generation %d`",
		c.key, errUndecodable, rev, c.key, rev)
}

func (c *Claim) record(kind EventKind, tok Token, reason string) {
	emit(c.store, Event{Kind: kind, Key: c.key, Token: tok, Reason: reason})
}
