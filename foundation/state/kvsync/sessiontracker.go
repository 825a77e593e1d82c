package kvsync

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// sessionTracker observes the sessions of other processes and expires them, which etcd's server would do.
type sessionTracker struct {
	store KVStore
	ttl   time.Duration

	mu        sync.Mutex // guards the fields below
	seen      map[string]sessionState
	waiters   int // callers of follow
	stopWatch context.CancelFunc
}

type sessionState struct {
	observation
	dead    bool
	watched bool // a watch has delivered this revision
}

func newSessionTracker(store KVStore, ttl time.Duration) *sessionTracker {
	return &sessionTracker{store: store, ttl: ttl, seen: map[string]sessionState{}}
}

// expire reports whether a session is marked dead, so that its members may be taken over. It first writes that mark if
// the session is absent or has been observed unchanged for T. A read is never enough: only the write keeps a process
// that returns from renewing.
func (m *sessionTracker) expire(ctx context.Context, key string) (bool, error) {
	if m.justRenewed(key) {
		return false, nil
	}
	read := load(ctx, m.store, key)
	for range acquireTries {
		if read.err != nil {
			return false, read.err
		}
		rec, at, due := m.update(key, read)
		if rec.Reason == deadReason {
			return true, nil
		}
		if !due {
			return false, nil
		}
		if rec.Holder == "" {
			rec.Holder = "unknown"
		}
		mark := record{
			Holder: rec.Holder, Generation: rec.Generation, Nonce: newNonce(), TTLMillis: rec.TTLMillis,
			Reason: deadReason,
		}
		o := swap(ctx, m.store, key, mark, at)
		if o.applied {
			m.update(key, readResult{rec: mark, rev: o.rev})
			return true, nil
		}
		if o.read == nil {
			return false, unavailable(o.err)
		}
		read = *o.read
	}
	return false, nil
}

// justRenewed reports whether a watch has recently delivered a renewal, which saves each waiter a read.
func (m *sessionTracker) justRenewed(key string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.seen[key]
	return s.watched && !s.dead && time.Since(s.since) < m.ttl/renewDivisor
}

// update records a read of a session. due means that the session may be marked dead at revision at, because it has been
// unchanged for T or is absent.
func (m *sessionTracker) update(key string, read readResult) (rec record, at uint64, due bool) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if read.absent {
		return record{}, 0, true
	}
	s, known := m.seen[key]
	if known && read.rev < s.rev { // a stale read
		rec = record{Holder: s.tok.Holder, Generation: s.tok.Generation, TTLMillis: millisUp(s.ttl)}
		if s.dead {
			rec.Reason = deadReason
		}
		return rec, s.rev, now.Sub(s.since) >= max(m.ttl, s.ttl)
	}
	if !known || read.rev != s.rev || read.rec.Nonce != s.nonce {
		s = sessionState{
			observation: observation{
				rev: read.rev, nonce: read.rec.Nonce, ttl: read.rec.ttl(), tok: read.rec.token(read.rev), since: now,
			},
			dead: read.rec.Reason == deadReason,
		}
		m.seen[key] = s
	}
	return read.rec, read.rev, now.Sub(s.since) >= max(m.ttl, s.ttl)
}

// observe records an update from a watch.
func (m *sessionTracker) observe(u Update) {
	if u.Deleted {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.seen, u.Key)
		return
	}
	rec, err := decodeRecord(u.Value)
	m.update(u.Key, readResult{rec: rec, rev: u.Rev, undecodable: err != nil})
	m.mu.Lock()
	defer m.mu.Unlock()
	if s, known := m.seen[u.Key]; known && s.rev == u.Rev {
		s.watched = true
		m.seen[u.Key] = s
	}
}

// follow watches the sessions under prefix until every caller has called its stop function. A waiter that only polled
// would see a holder's last renewal up to T/3 late, and take over that much later.
func (m *sessionTracker) follow(prefix string) (stop func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waiters++
	if m.waiters == 1 {
		var ctx context.Context
		ctx, m.stopWatch = context.WithCancel(context.Background())
		go m.watch(ctx, prefix)
	}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.waiters--
		if m.waiters == 0 {
			m.stopWatch()
		}
	}
}

func (m *sessionTracker) watch(ctx context.Context, prefix string) {
	w := &leaseWatch{store: m.store, key: prefix, ttl: m.ttl}
	defer w.stop()
	for {
		w.reopen(ctx)
		for w.updates != nil {
			select {
			case <-ctx.Done():
				return
			case u, ok := <-w.updates:
				if ok {
					m.observe(u)
				} else {
					w.broken()
				}
			}
		}
		if !sleep(ctx, max(m.ttl/renewDivisor, minRetry)) {
			return
		}
	}
}

// expiresAt returns when a session may be marked dead, or false if it has not been observed.
func (m *sessionTracker) expiresAt(key string) (time.Time, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s, ok := m.seen[key]
	if !ok || s.dead {
		return time.Now(), ok
	}
	return s.since.Add(max(m.ttl, s.ttl)), true
}

// sweep marks the sessions that have been unchanged for T as dead, and deletes old marks.
func (m *sessionTracker) sweep(ctx context.Context, own string) {
	now := time.Now()
	due, old := []string{}, map[string]uint64{}
	m.mu.Lock()
	for key, s := range m.seen {
		switch age := now.Sub(s.since); {
		case key == own:
		case s.dead && age >= deadKept*max(m.ttl, s.ttl):
			old[key] = s.rev
		case !s.dead && age >= max(m.ttl, s.ttl):
			due = append(due, key)
		}
	}
	m.mu.Unlock()
	// A fixed order makes simulations repeatable.
	slices.SortFunc(due, func(a, b string) int { return cmp.Compare(m.rev(a), m.rev(b)) })
	for _, key := range due {
		if load(ctx, m.store, key).absent { // the watch has missed its end; a contender that needs the mark writes it
			m.observe(Update{Key: key, Deleted: true})
			continue
		}
		if _, err := m.expire(ctx, key); err != nil {
			return // the next sweep retries
		}
	}
	for key, rev := range old {
		// A rejection means that another process has deleted the mark, which the watch may have missed.
		if err := remove(ctx, m.store, key, rev); !errors.Is(err, ErrUnavailable) {
			m.observe(Update{Key: key, Deleted: true})
		}
	}
}

func (m *sessionTracker) rev(key string) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.seen[key].rev
}
