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

	turn chan struct{} // holds one while a call is under way; who has put it there may change what follows
	mu   sync.Mutex    // guards the fields below; never held across a call of the store
	tok  Token         // what this object holds; zero when it holds nothing
	rev  uint64        // last known revision of tok's record
}

// NewClaim returns holder's claim on key, not yet acquired. It does no I/O. It panics on the same programming errors as
// [NewLease].
func NewClaim(store KVStore, key, holder string) *Claim {
	mustStore(store)
	mustHolder(holder)
	mustKey(key)
	wired.addKey(store, key)
	return newClaim(store, key, holder)
}

func newClaim(store KVStore, key, holder string) *Claim {
	return &Claim{store: store, key: key, holder: holder, turn: make(chan struct{}, 1)}
}

// held is what this object holds, and the last known revision of its record.
func (c *Claim) held() (Token, uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tok, c.rev
}

// enter waits until no other goroutine works on the claim, and says what is held.
func (c *Claim) enter(ctx context.Context) (mine Token, rev uint64, err error) {
	select {
	case c.turn <- struct{}{}:
		mine, rev = c.held()
		return mine, rev, nil
	case <-ctx.Done():
		return Token{}, 0,
			fmt.Errorf("claim %s: another call is in progress: %w", c.key, unavailable(context.Cause(ctx)))
	}
}

func (c *Claim) leave(tok Token, rev uint64) {
	c.mu.Lock()
	c.tok, c.rev = tok, rev
	c.mu.Unlock()
	<-c.turn
}

// TryLock acquires the claim. It adopts an existing claim of the same holder if this incarnation wrote it, or one that
// the store proves dead (see [Identity]). It returns a *[HeldError] if anyone else holds the claim, including another
// goroutine of this process.
//
// If a write gets no response, TryLock tries to undo it for up to 5 s, even after ctx has ended. If the store stays
// unreachable for that long, this holder may own the claim, and its next TryLock adopts it.
func (c *Claim) TryLock(ctx context.Context) (Token, error) {
	select {
	case c.turn <- struct{}{}:
	default:
		mine, _ := c.held()
		return Token{}, c.heldHere(mine)
	}
	if mine, rev := c.held(); mine != (Token{}) {
		c.leave(mine, rev)
		return Token{}, c.heldHere(mine)
	}
	tok, rev, err := c.acquire(ctx)
	c.leave(tok, rev)
	if err != nil {
		return Token{}, err
	}
	return tok, nil
}

func (c *Claim) heldHere(mine Token) error {
	return &HeldError{Key: c.key, Current: Token{Holder: c.holder, Generation: mine.Generation}}
}

func (c *Claim) acquire(ctx context.Context) (Token, uint64, error) {
	inc := incarnationOf(c.store)
	var at, generation uint64 // of the record to adopt; 0 to create
	var ghosts []string       // nonces of creates that may land late
	for range claimTries {
		rec := record{Holder: c.holder, Generation: generation, Incarnation: inc, Nonce: newNonce()}
		o := swap(ctx, c.store, c.key, rec, at)
		if o.landed {
			tok := rec.token(o.rev)
			c.record(EventAcquired, tok, map[bool]string{true: "created", false: "adopted"}[at == 0])
			return tok, o.rev, nil
		}
		if o.unknown && at == 0 {
			ghosts = append(ghosts, rec.Nonce)
		}
		if o.saw == nil || o.saw.err != nil {
			c.takeBack(ctx, ghosts)
			return Token{}, 0, c.failed("acquire", o)
		}
		saw := o.saw
		at, generation = 0, 0
		switch {
		case saw.absent: // freed, or a write that may land late: a newer one at this revision settles it
			continue
		case saw.bad:
			return Token{}, 0, c.undecodable(saw.rev)
		case saw.rec.Holder == c.holder && (saw.rec.Incarnation == inc || provenDead(c.store, saw.rec.Incarnation)):
			at, generation = saw.rev, saw.rec.token(saw.rev).Generation
		default:
			return Token{}, 0, &HeldError{Key: c.key, Current: saw.rec.token(saw.rev)}
		}
	}
	c.takeBack(ctx, ghosts)
	return Token{}, 0, fmt.Errorf("acquire claim %s: every write was refused: %w", c.key, ErrUnavailable)
}

// takeBack deletes what the creates of a caller who gives up have written, or makes it impossible that
// they land: nothing would ever free a claim that nobody knows of.
func (c *Claim) takeBack(ctx context.Context, ghosts []string) {
	if len(ghosts) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockBudget)
	defer cancel()
	for wait := claimRetry; ; wait = min(2*wait, maxJitter) {
		rec := record{Holder: c.holder, Incarnation: incarnationOf(c.store), Nonce: newNonce()}
		ghosts = append(ghosts, rec.Nonce)
		o := swap(ctx, c.store, c.key, rec, 0)
		rev := o.rev
		if o.saw != nil && o.saw.err == nil && !o.saw.absent {
			if !slices.Contains(ghosts, o.saw.rec.Nonce) {
				return // another's
			}
			rev = o.saw.rev
		}
		if rev > 0 && remove(ctx, c.store, c.key, rev) == nil || !pause(ctx, wait) {
			return
		}
	}
}

// Unlock releases the claim if it is still held with tok. It returns [ErrLost] if the key is gone or has another owner.
// After any other error, assume that the claim is still held.
func (c *Claim) Unlock(ctx context.Context, tok Token) error {
	mine, held, err := c.enter(ctx)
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
		c.leave(mine, held)
	case err == nil || errors.Is(err, ErrLost):
		c.leave(Token{}, 0)
	default:
		c.leave(mine, rev)
	}
	if err == nil {
		c.record(EventReleased, tok, "unlocked")
	}
	return err
}

func (c *Claim) free(ctx context.Context, tok Token, rev uint64) error {
	var last error
	unknown := false // a delete was sent whose fate is not known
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
		saw := load(ctx, c.store, c.key)
		switch {
		case saw.err != nil:
			if refused {
				err = saw.err
			}
			return fmt.Errorf("unlock claim %s: %w", c.key, unavailable(err))
		case saw.absent && unknown:
			return nil // our delete landed
		case saw.absent, saw.bad, saw.rec.token(saw.rev) != tok:
			return fmt.Errorf("unlock claim %s: %w", c.key, ErrLost)
		}
		rev, last = saw.rev, err
		if !pause(ctx, claimRetry) {
			break
		}
	}
	return fmt.Errorf("unlock claim %s: %w", c.key, unavailable(last))
}

// TakeOver moves the claim to this holder if its current token is exactly from. Otherwise it returns a *[HeldError]
// with the current token, which is zero if the claim is free.
func (c *Claim) TakeOver(ctx context.Context, from Token) (Token, error) {
	mine, rev, err := c.enter(ctx)
	if err != nil {
		return Token{}, err
	}
	tok, newRev, err := c.takeOver(ctx, from)
	if err != nil {
		c.leave(mine, rev)
		return Token{}, err
	}
	c.leave(tok, newRev)
	return tok, nil
}

func (c *Claim) takeOver(ctx context.Context, from Token) (Token, uint64, error) {
	saw := load(ctx, c.store, c.key)
	sent := map[string]bool{}
	for range claimTries {
		switch {
		case saw.err != nil:
			return Token{}, 0, fmt.Errorf("take over claim %s: %w", c.key, saw.err)
		case saw.absent:
			return Token{}, 0, &HeldError{Key: c.key}
		case saw.bad:
			return Token{}, 0, c.undecodable(saw.rev)
		case sent[saw.rec.Nonce]: // an earlier try had landed after all
			return saw.rec.token(saw.rev), saw.rev, nil
		case saw.rec.token(saw.rev) != from:
			return Token{}, 0, &HeldError{Key: c.key, Current: saw.rec.token(saw.rev)}
		}
		rec := record{Holder: c.holder, Incarnation: incarnationOf(c.store), Nonce: newNonce()}
		sent[rec.Nonce] = true
		o := swap(ctx, c.store, c.key, rec, saw.rev)
		if o.landed {
			tok := rec.token(o.rev)
			c.record(EventTookOver, tok, "claim")
			return tok, o.rev, nil
		}
		if o.saw == nil || o.saw.err != nil {
			return Token{}, 0, c.failed("take over", o)
		}
		saw = *o.saw
	}
	return Token{}, 0, fmt.Errorf("take over claim %s: every write was refused: %w", c.key, ErrUnavailable)
}

// Holder returns the token of the claim's current owner, or false if the claim is free.
func (c *Claim) Holder(ctx context.Context) (Token, bool, error) {
	saw := load(ctx, c.store, c.key)
	switch {
	case saw.err != nil:
		return Token{}, false, fmt.Errorf("read claim %s: %w", c.key, saw.err)
	case saw.absent:
		return Token{}, false, nil
	case saw.bad:
		return Token{}, false, c.undecodable(saw.rev)
	}
	return saw.rec.token(saw.rev), true, nil
}

func (c *Claim) failed(what string, o outcome) error {
	err := o.err
	if err == nil && o.saw != nil {
		err = o.saw.err
	}
	if o.unknown {
		c.record(EventUnknown, Token{Holder: c.holder}, what)
	}
	return fmt.Errorf("%s claim %s: %w", what, c.key, err)
}

func (c *Claim) undecodable(rev uint64) error {
	return fmt.Errorf(
		"claim %s: %w at revision %d: inspect it with `locks show`, free it with `locks break %s --generation %d`",
		c.key, errUndecodable, rev, c.key, rev)
}

func (c *Claim) record(kind EventKind, tok Token, reason string) {
	emit(c.store, Event{Kind: kind, Key: c.key, Token: tok, Reason: reason})
}
