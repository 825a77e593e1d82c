package kvsync

import (
	"context"
	"maps"
	"slices"
	"time"
)

// doubt is a member's acquiring write that was reported as failed. During an election, the store's deposed leader can
// reject a write that its successor stores. A plain record would then expire, but a member's lasts as long as the
// session. So a lease adopts any record of its own session, and the group deletes one that no lease has adopted.
type doubt struct {
	session string
	floor   uint64    // the highest revision of the key that was known before the write
	until   time.Time // after this, any read is trusted to show the write
}

// settledBy reports whether a read proves that the write was not stored.
func (d doubt) settledBy(read *readResult) bool {
	return read != nil && read.err == nil && !read.absent && read.rev > d.floor && read.rec.Session != d.session
}

// addDoubt remembers a write that was not reported as applied, unless the read after it settles the matter.
func (g *LeaseGroup) addDoubt(key string, s *session, floor uint64, read *readResult) {
	d := doubt{session: s.lease.key, floor: floor, until: time.Now().Add(g.ttl)}
	if d.settledBy(read) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.current.Load() != s { // its records end with it, and the key may have a doubt of the next session
		return
	}
	if g.doubts == nil {
		g.doubts = map[string]doubt{}
	}
	g.doubts[key] = d
}

// mayReplace reports whether a record that was just read names the group's valid session, but has no holder. idle is
// the key's lease, which does not hold it, or nil if there is none. A lease that was forgotten may have a successor,
// and the record of a term whose work did not stop in time must stay until its delay has passed.
func (g *LeaseGroup) mayReplace(idle *Lease, key, session string) bool {
	if s := g.current.Load(); s == nil || s.lease.key != session || !s.lease.Held() {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.memberLocked(key) == idle &&
		!slices.ContainsFunc(g.leaving, func(l *Lease) bool { return l.key == key }) &&
		!slices.ContainsFunc(g.orphans, func(o orphan) bool { return o.key == key && o.delayed() })
}

// deleteStrays deletes the records that doubtful writes have left.
func (g *LeaseGroup) deleteStrays(ctx context.Context, s *session) {
	g.mu.Lock()
	if g.current.Load() == s { // a write can fail after its session has ended
		maps.DeleteFunc(g.doubts, func(_ string, d doubt) bool { return d.session != s.lease.key })
	}
	doubts := maps.Clone(g.doubts)
	g.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(doubts)) { // sorted, so that simulations repeat
		d := doubts[key]
		if d.session != s.lease.key {
			continue
		}
		read := load(ctx, g.store, key)
		if read.err != nil {
			return // the next call retries
		}
		settled := d.settledBy(&read) || time.Now().After(d.until)
		if read.rec.Session == d.session {
			settled = g.deleteStray(ctx, key, read)
		}
		g.mu.Lock()
		if settled && g.doubts[key] == d {
			delete(g.doubts, key)
		}
		g.mu.Unlock()
	}
}

// deleteStray deletes a record of the group's session, and reports whether it is gone or held. The lease is checked
// after the read: if it is idle by then, it can get the key only with a later write.
func (g *LeaseGroup) deleteStray(ctx context.Context, key string, read readResult) bool {
	g.mu.Lock()
	l := g.memberLocked(key)
	g.mu.Unlock()
	if l != nil {
		l.mu.Lock()
		busy, held := l.busy, l.acq != nil && !l.acq.ended
		l.mu.Unlock()
		if busy || held {
			return held
		}
	}
	return g.mayReplace(l, key, read.rec.Session) && remove(ctx, g.store, key, read.rev) == nil
}
