package kvsync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"
)

// decision is what a contender may do about a record that it has read.
type decision struct {
	take   bool   // try a compare-and-swap at rev
	rev    uint64 // the revision to expect
	reason string // for the Event: created, adopted, confirmed, dead, expired or released
	holder Token  // the current holder, unless take is set
	// session is set for the record of a group: the key may be taken at rev if this session has expired.
	session string
}

// contender is the part of a lease that decide needs.
type contender struct {
	holder      string
	incarnation string
	ttl         time.Duration
	unresolved  []string
	provenDead  func(incarnation string) bool
}

// decide returns what a contender may do about a record that it has read at monotonic time now, and its updated
// observation. It grants nothing: only a successful compare-and-swap does.
func decide(c contender, obs observation, read readResult, now time.Time) (decision, observation) {
	if read.rev < obs.rev {
		// A stale read must neither restart the observation nor block a takeover. The write will decide.
		return decideByAge(c, obs, now), obs
	}
	tok := Token{Generation: read.rev}
	if !read.undecodable {
		tok = read.rec.token(read.rev)
		switch rec := read.rec; {
		case rec.Nonce != "" && slices.Contains(c.unresolved, rec.Nonce):
			return decision{take: true, rev: read.rev, reason: "adopted"}, obs
		case rec.Holder == c.holder && rec.transferred():
			return decision{take: true, rev: read.rev, reason: "confirmed"}, obs
		case rec.Holder == c.holder && rec.Incarnation != "" && rec.Incarnation != c.incarnation &&
			c.provenDead(rec.Incarnation):
			return decision{take: true, rev: read.rev, reason: "dead"}, obs
		}
	}
	if obs.since.IsZero() || read.rev != obs.rev || read.rec.Nonce != obs.nonce {
		obs = observation{
			rev: read.rev, nonce: read.rec.Nonce, ttl: read.rec.ttl(), tok: tok, session: read.rec.Session, since: now,
		}
	}
	return decideByAge(c, obs, now), obs
}

// decideByAge allows a takeover once the record has been observed for the holder's or the contender's time to live,
// whichever is longer.
func decideByAge(c contender, obs observation, now time.Time) decision {
	if obs.session != "" && !obs.since.IsZero() {
		return decision{session: obs.session, rev: obs.rev, reason: "expired", holder: obs.tok}
	}
	if obs.since.IsZero() || now.Sub(obs.since) < max(c.ttl, obs.ttl) {
		return decision{holder: obs.tok}
	}
	return decision{take: true, rev: obs.rev, reason: "expired", holder: obs.tok}
}

// acquire implements TryLock, with at most acquireTries writes. If the key is likely to be held, it reads before it
// writes, so that a contender causes no writes while the holder is alive.
func (l *Lease) acquire(ctx context.Context) (Token, error) {
	c := contender{
		holder: l.holder, incarnation: incarnationOf(l.store), ttl: l.ttl,
		provenDead: func(inc string) bool { return provenDead(l.store, inc) },
	}
	l.mu.Lock()
	contended := false
	if l.extras != nil {
		c.unresolved = slices.Clone(l.extras.unresolved)
		contended = len(l.extras.turns.others) > 0 && !l.extras.turns.free
	}
	readFirst := l.obs != nil || contended || l.group != nil && !l.group.inSession()
	floor := l.floorLocked()
	l.mu.Unlock()

	v := decision{take: true, reason: "created"}
	if rev := l.useNotice(); rev != 0 {
		v = decision{take: true, rev: rev, reason: "released"}
	} else if readFirst {
		var err error
		if v, err = l.evaluate(ctx, c, load(ctx, l.store, l.key)); err != nil {
			return Token{}, err
		}
	}
	var s *session
	sessionKey := ""
	if l.group != nil && v.take { // a contender that will not write needs no session
		var err error
		if s, err = l.group.session(ctx); err != nil {
			return Token{}, fmt.Errorf("acquire lease %s: its session: %w", l.key, err)
		}
		sessionKey = s.lease.key
	}
	for range acquireTries {
		if !v.take {
			return Token{}, &HeldError{Key: l.key, Current: v.holder}
		}
		rec := record{
			Holder: l.holder, Incarnation: c.incarnation, Nonce: l.acquiringNonce(), TTLMillis: millisUp(l.ttl),
			Session: sessionKey, Released: v.reason == "released",
		}
		o := swap(ctx, l.store, l.key, rec, v.rev)
		if o.applied {
			return l.grant(ctx, s, o, rec, max(floor, v.rev), v.reason)
		}
		if s != nil {
			l.group.addDoubt(l.key, s, max(floor, v.rev), o.read)
		}
		if o.unknown {
			c.unresolved = append(c.unresolved, rec.Nonce)
			l.mu.Lock()
			l.addUnresolvedLocked(rec.Nonce)
			l.mu.Unlock()
			l.addOrphan(s, orphan{nonce: rec.Nonce, late: true})
			l.emit(Event{Kind: EventUnknown, Key: l.key, Token: Token{Holder: l.holder}, Reason: "acquire"})
		}
		if o.read == nil || o.read.err != nil {
			err := o.err
			if err == nil {
				err = o.read.err
			}
			return Token{}, fmt.Errorf("acquire lease %s: %w", l.key, err)
		}
		read := *o.read
		if read.absent && !o.unknown && sleep(ctx, quickRetry/2+l.jitter(quickRetry)) {
			read = load(ctx, l.store, l.key) // the write that caused the rejection may not be visible yet
		}
		var err error
		if v, err = l.evaluate(ctx, c, read); err != nil {
			return Token{}, err
		}
	}
	return Token{}, fmt.Errorf("acquire lease %s: all writes rejected, but no holder found: %w", l.key, ErrUnavailable)
}

// evaluate decides about the result of a read. For the record of a group, it also checks the holder's session.
func (l *Lease) evaluate(ctx context.Context, c contender, read readResult) (decision, error) {
	if read.err != nil {
		return decision{}, fmt.Errorf("read lease %s: %w", l.key, read.err)
	}
	v := l.decide(c, read)
	if v.session == "" {
		return v, nil
	}
	if l.group != nil && l.group.mayReplace(l, l.key, v.session) {
		return decision{take: true, rev: v.rev, reason: "adopted"}, nil
	}
	var err error
	if v.take, err = l.sessions.expire(ctx, v.session); err != nil {
		return decision{}, fmt.Errorf("read the session of lease %s: %w", l.key, err)
	}
	return v, nil
}

func (l *Lease) decide(c contender, read readResult) decision {
	l.mu.Lock()
	defer l.mu.Unlock()
	if read.absent { // the read may be stale, so the observation is kept in case the create is rejected
		return decision{take: true, reason: "created"}
	}
	if read.undecodable && !l.warned {
		l.warned = true
		slog.Warn("cannot decode lease record; it will be taken over after its TTL", "key", l.key, "revision", read.rev)
	}
	v, obs := decide(c, l.obsLocked(), read, time.Now())
	l.setObsLocked(obs)
	return v
}

// grant starts an acquisition after a successful acquiring write, and schedules its renewals.
//
// floor is the highest revision that was known before the write was sent. The current one cannot be used to detect a
// regressed store, because a watch may deliver this write, and even a later one, before the response arrives.
func (l *Lease) grant(
	ctx context.Context, s *session, o writeResult, rec record, floor uint64, reason string,
) (Token, error) {
	tok := Token{Holder: l.holder, Generation: o.rev}
	l.mu.Lock()
	defer l.mu.Unlock()
	if o.rev <= floor {
		return Token{}, fmt.Errorf("acquire lease %s: revision %d after %d: %w", l.key, o.rev, floor, ErrStoreRegressed)
	}
	if max(l.rev, l.watchedRev) > o.rev { // members are not renewed, so nothing would detect this later
		return Token{},
			fmt.Errorf("acquire lease %s: overwritten before the response arrived: %w", l.key, ErrUnavailable)
	}
	took := max(0, o.sent.heldSince(readClock()))
	late := took >= validity(l.ttl)
	if l.extras != nil {
		l.extras.turns.took = took
	}
	if s != nil {
		late = !s.lease.Held() // a member is valid as long as its session, however slow its own write was
	}
	if late {
		l.addUnresolvedLocked(rec.Nonce)
		l.mu.Unlock()
		dctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.ttl/renewDivisor)
		err := remove(dctx, l.store, l.key, o.rev)
		cancel()
		if err != nil {
			l.addOrphan(s, orphan{nonce: rec.Nonce, rev: o.rev, due: true})
		}
		l.mu.Lock()
		return Token{}, errors.Join(fmt.Errorf("acquire lease %s: the response took %v, too late to hold it: %w", l.key,
			took, ErrUnavailable), err)
	}
	a := &acquisition{
		generation: o.rev, began: o.sent.at.UnixNano(), session: s, rev: o.rev, nonce: nonceOf(rec.Nonce),
	}
	l.acq = a
	l.setObsLocked(observation{rev: o.rev})
	kind := EventAcquired
	if reason == "expired" || reason == "dead" {
		kind = EventTookOver
	}
	margin := validity(l.ttl) - took
	l.emit(Event{Kind: kind, Key: l.key, Token: tok, Reason: reason, Latency: took, Margin: margin})
	if s == nil {
		a.renewalState = &renewalState{sent: o.sent}
		a.timer = time.AfterFunc(l.ttl/renewDivisor-took, func() { l.keepAlive(a) })
	}
	return tok, nil
}

// floorLocked returns the highest known revision of the key. Every later write must get a higher one.
func (l *Lease) floorLocked() uint64 {
	floor := l.rev
	if l.acq != nil {
		floor = max(floor, l.acq.rev)
	}
	return floor
}
