package kvsync

import (
	"context"
	"slices"
	"strings"
	"time"
)

const (
	// sessionName starts the names of a group's sessions. No member may use it.
	sessionName = "=session."
	// deadReason marks a session that was not renewed for T. The write makes every later renewal fail.
	deadReason = "dead"
	// deadKept is how long that mark is kept for other contenders, in multiples of T.
	deadKept = 10
)

// session is the single renewed lease behind all members of a group that this process holds, like a session in etcd.
// Each member's record names the session's key, and is valid as long as the session is.
type session struct {
	lease      *Lease
	events     chan Event // to be reported for each member; nil unless the group is a Session
	lossReason string     // for the members' events; guarded by the lease's mutex
}

// session returns the group's valid session, and starts one if necessary.
func (g *LeaseGroup) session(ctx context.Context) (*session, error) {
	select {
	case g.sessionLock <- struct{}{}:
		defer func() { <-g.sessionLock }()
	case <-ctx.Done():
		return nil, unavailable(context.Cause(ctx))
	}
	if s := g.current.Load(); s != nil && s.lease.Held() {
		return s, nil
	}
	config := newLeaseConfig(g.store, g.holder, g.ttl)
	s := &session{lease: newLease(config, g.sessionPrefix+newNonce()), lossReason: "session"}
	if g.isSession() {
		s.events = make(chan Event, maxSessionEvents)
		config.onEvent = s.queueEvent
	}
	if _, err := s.lease.TryLock(ctx); err != nil {
		return nil, err
	}
	g.current.Store(s)
	go g.monitorSession(s)
	return s, nil
}

// inSession reports whether the group has a valid session.
func (g *LeaseGroup) inSession() bool {
	s := g.current.Load()
	return s != nil && s.lease.Held()
}

// monitorSession runs until a session ends, and then ends the acquisitions of its members. Meanwhile it detects members
// that others have overwritten or deleted, deletes orphans, and expires other processes' sessions.
func (g *LeaseGroup) monitorSession(s *session) {
	// Calls end with the session, so that a stuck store cannot keep members from learning of the loss.
	ctx, cancel := context.WithCancel(s.lease.Context(context.Background()))
	defer cancel()
	tick := time.NewTicker(max(g.ttl/renewDivisor, minRetry))
	defer tick.Stop()
	w := &leaseWatch{store: g.store, key: g.prefix, ttl: g.ttl}
	w.reopen(ctx)
	g.verifyMembers(ctx, s) // the watch started after the session
	verified := time.Now()
	for {
		select {
		case <-s.lease.Lost():
			g.endMembers(s)
			g.dropOrphans(s.lease.key)
			return
		case e := <-s.events:
			g.emitForMembers(s, e)
		case u, ok := <-w.updates:
			switch {
			case !ok:
				w.broken()
			case strings.HasPrefix(u.Key, g.sessionPrefix):
				g.sessions.observe(u)
			default:
				g.handleMemberUpdate(s, u)
			}
		case <-tick.C:
			g.closeIdleSessionWithTimeout()
			if w.updates == nil || g.isSession() && time.Since(verified) >= g.ttl { // a watch can be silent
				verified = time.Now()
				w.reopen(ctx)
				g.verifyMembers(ctx, s)
				g.markAllOrphansDue()
			}
			g.deleteOrphans(ctx)
			g.deleteStrays(ctx, s)
			g.sessions.sweep(ctx, s.lease.key)
		}
	}
}

// closeIdleSession releases the session if no member needs it. It does not wait for sessionLock: the goroutine that has
// it sees idleCheck and repeats the check.
func (g *LeaseGroup) closeIdleSession(ctx context.Context) {
	g.idleCheck.Store(true)
	for g.idleCheck.Load() {
		select {
		case g.sessionLock <- struct{}{}:
		default:
			return // the other goroutine checks again, or uses the session and closes it later
		}
		g.idleCheck.Store(false)
		g.endIfUnused(ctx)
		<-g.sessionLock
	}
}

func (g *LeaseGroup) closeIdleSessionWithTimeout() {
	ctx, cancel := context.WithTimeout(context.Background(), unlockTimeout)
	defer cancel()
	g.closeIdleSession(ctx)
}

func (g *LeaseGroup) endIfUnused(ctx context.Context) {
	s := g.current.Load()
	if s == nil {
		return
	}
	if g.user != nil && g.user.uses(s) { // saves a scan of all members
		return
	}
	g.user = nil
	for _, l := range g.all() {
		if l.uses(s) {
			g.user = l
			return
		}
	}
	if g.hasDelayedOrphan(s) { // closing the session would free its key early
		return
	}
	g.current.Store(nil)
	if tok, ok := s.lease.Token(); ok {
		s.lease.unlock(ctx, tok)
	}
}

// uses reports whether the lease is held under session s, or is being acquired or released.
func (l *Lease) uses(s *session) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.busy || l.acq != nil && !l.acq.ended && l.acq.session == s
}

func (g *LeaseGroup) all() []*Lease {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := make([]*Lease, 0, len(g.members))
	for _, l := range g.members {
		all = append(all, l)
	}
	return all
}

// endMembers ends every acquisition of a session that was lost.
func (g *LeaseGroup) endMembers(s *session) {
	s.lease.mu.Lock()
	reason := s.lossReason
	s.lease.mu.Unlock()
	for _, l := range g.all() {
		l.mu.Lock()
		if l.acq != nil && l.acq.session == s {
			l.endLocked(l.acq, EventLost, reason)
		}
		l.mu.Unlock()
	}
}

// handleMemberUpdate ends a member's acquisition if someone else has changed its record, for example with Break.
func (g *LeaseGroup) handleMemberUpdate(s *session, u Update) {
	rec, err := decodeRecord(u.Value)
	if err == nil && !u.Deleted {
		g.markOrphanDue(rec.Nonce)
	}
	g.mu.Lock()
	l := g.members[strings.TrimPrefix(u.Key, g.prefix)]
	g.mu.Unlock()
	if l == nil {
		return
	}
	reason := "replaced"
	if u.Deleted {
		reason = "deleted"
	} else if err == nil && rec.broken() {
		reason = "broken"
	}
	l.mu.Lock()
	l.watchedRev = max(l.watchedRev, u.Rev)
	a := l.acq
	over := a != nil && !a.ended && a.session == s && u.Rev > a.rev
	if over {
		l.endLocked(a, EventLost, reason)
	}
	l.mu.Unlock()
	if over && u.Deleted {
		l.leaveRecord(s, a.rev, a.nonce.String(), nil) // if the record still exists, it would never expire
	}
}

// verifyMembers reads the held members after a gap in the watch, which may have missed a delete.
func (g *LeaseGroup) verifyMembers(ctx context.Context, s *session) {
	all := g.all()
	slices.SortFunc(all, func(a, b *Lease) int { return strings.Compare(a.key, b.key) })
	for _, l := range all {
		l.mu.Lock()
		a := l.acq
		held := a != nil && !a.ended && a.session == s
		l.mu.Unlock()
		if !held || !s.lease.Held() {
			continue
		}
		read := l.loadConfirmed(ctx)
		if read.err == nil && (read.absent || read.rev > a.rev) {
			g.handleMemberUpdate(s, Update{Key: l.key, Rev: max(read.rev, a.rev+1), Deleted: read.absent})
		}
	}
}

// loadConfirmed reads the key, and repeats the read if the key is absent. One stale response must not end an
// acquisition.
func (l *Lease) loadConfirmed(ctx context.Context) readResult {
	const reads = 3
	read := load(ctx, l.store, l.key)
	wait := quickRetry
	for n := 1; n < reads && read.err == nil && read.absent && sleep(ctx, wait); n++ {
		read = load(ctx, l.store, l.key)
		wait *= 2
	}
	return read
}
