package kvsync

import "time"

// SessionPrefix starts the keys that a [Session] renews.
const SessionPrefix = "shared.=session."

// maxSessionEvents bounds the events of a session that wait to be reported. Further ones are dropped.
const maxSessionEvents = 16

// Session renews leases on unrelated keys with one write. They are valid as long as the session is, and are lost with
// it. It needs no Close: its key exists only while a lease is held, and the next acquisition replaces a lost one.
//
// Other processes may contend for the same keys without a Session. All need the right to write below [SessionPrefix].
// Such a contender polls the holder's session, so it may take over up to a third of the time to live later.
// A Session suits a fixed set of leases: it watches the whole store, reads each held key once per time to live, and
// reports every renewal to the [Recorder] under each held key. For thousands of leases, use a [LeaseGroup].
type Session struct{ group *LeaseGroup }

// NewSession returns a session for holder's leases. It does no I/O, and panics in the same cases as [NewLease].
func NewSession(store KVStore, holder string, ttl time.Duration) *Session {
	mustStore(store)
	mustHolder(holder)
	mustTTL(ttl)
	return &Session{group: newLeaseGroup(newLeaseConfig(store, holder, ttl), "", SessionPrefix)}
}

// NewLease is like the function [NewLease], for a lease that the session renews.
func (s *Session) NewLease(key string) *Lease {
	mustKey(key)
	registered.addKey(s.group.store, key)
	return s.group.Get(key)
}

// isSession reports whether the group implements a [Session].
func (g *LeaseGroup) isSession() bool { return g.prefix == "" }

// queueEvent takes an event of the session's own lease. It must not lock a member: the caller may hold the mutex of
// that lease, which members lock after their own.
func (s *session) queueEvent(e Event) {
	switch {
	case e.Kind == EventLost:
		s.lossReason = e.Reason
	case e.Kind == EventRenewed, e.Kind == EventUnknown:
		select {
		case s.events <- e:
		default:
		}
	}
}

// emitForMembers reports an event of a session under the key of each lease that it keeps.
func (g *LeaseGroup) emitForMembers(s *session, e Event) {
	for _, l := range g.all() {
		l.mu.Lock()
		if a := l.acq; a != nil && !a.ended && a.session == s {
			e.Key = l.key
			e.Token = l.token(a)
			l.emit(e)
		}
		l.mu.Unlock()
	}
}
