package kvsync

import (
	"context"
	"slices"
	"time"
)

// maxOrphans bounds the orphans that a group remembers. The oldest are dropped first.
const maxOrphans = 1024

// orphan is a member's record that this process wrote but does not hold: Unlock could not delete it, or the outcome of
// the acquiring write is unknown. It names a session that other members keep alive, so it would never expire. The group
// must delete it.
type orphan struct {
	key, nonce, session string
	rev                 uint64    // 0 if unknown
	late                bool      // the write may still be applied
	due                 bool      // the next deleteOrphans checks it
	notBefore           time.Time // delays the deletion while the work of its term may still run
}

func (o orphan) delayed() bool { return time.Now().Before(o.notBefore) }

func (g *LeaseGroup) hasDelayedOrphan(s *session) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(g.orphans, func(o orphan) bool { return o.session == s.lease.key && o.delayed() })
}

func (g *LeaseGroup) addOrphan(o orphan) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.orphans = append(g.orphans, o)
	if extra := len(g.orphans) - maxOrphans; extra > 0 {
		g.orphans = slices.Delete(g.orphans, 0, extra)
	}
}

// markOrphanDue schedules the deletion of an orphan whose record the watch has delivered.
func (g *LeaseGroup) markOrphanDue(nonce string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range g.orphans {
		if g.orphans[i].nonce == nonce {
			g.orphans[i].due = true
		}
	}
}

// markAllOrphansDue schedules a check of every orphan, after a gap in the watch.
func (g *LeaseGroup) markAllOrphansDue() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range g.orphans {
		g.orphans[i].due = true
	}
}

// deleteOrphans deletes the orphans that are due. It skips one whose lease is busy, because a TryLock may adopt it.
func (g *LeaseGroup) deleteOrphans(ctx context.Context) {
	type found struct {
		orphan
		by *Lease
	}
	var due []found
	g.mu.Lock()
	for _, o := range g.orphans {
		if o.due && !o.delayed() {
			due = append(due, found{o, g.members[o.key[len(g.prefix):]]})
		}
	}
	g.mu.Unlock()
	for _, o := range due {
		if o.by != nil && o.by.isBusy() {
			continue
		}
		if o.rev > 0 && remove(ctx, g.store, o.key, o.rev) == nil {
			g.resolveOrphan(o.orphan, true)
			continue
		}
		read := load(ctx, g.store, o.key)
		there := !read.absent && !read.undecodable && read.rec.Nonce == o.nonce
		if read.err != nil || there && remove(ctx, g.store, o.key, read.rev) != nil {
			continue // the next call retries
		}
		g.resolveOrphan(o.orphan, there || !o.late)
	}
}

// resolveOrphan drops an orphan that is gone. Any other is kept until the watch delivers its record.
func (g *LeaseGroup) resolveOrphan(o orphan, gone bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := slices.Index(g.orphans, o)
	switch {
	case i < 0:
	case gone:
		g.orphans = slices.Delete(g.orphans, i, i+1)
	default:
		g.orphans[i].due = false
	}
}

// dropOrphans drops the orphans of a session that has ended. They expire with it.
func (g *LeaseGroup) dropOrphans(session string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.orphans = slices.DeleteFunc(g.orphans, func(o orphan) bool { return o.session == session })
}

func (l *Lease) isBusy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.busy
}
