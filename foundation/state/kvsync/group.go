package kvsync

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// LeaseGroup provides one lease per name under a key prefix. The process renews a single session for all the members
// that it holds. They are valid as long as the session is, and are lost with it.
type LeaseGroup struct {
	*family
	prefix string

	opening chan struct{} // holds one while somebody starts or ends the session; guards changes of current
	current atomic.Pointer[session]
	idle    atomic.Bool // somebody wants it looked whether the session is still needed
	user    *Lease      // one that needed the session at the last look; guarded by opening

	mu      sync.Mutex // guards members and orphans; never held with a lease's mutex
	members map[string]*Lease
	orphans []orphan
}

// NewLeaseGroup returns the group of leases whose keys start with prefix, which must end in a dot. It panics on the
// same programming errors as [NewLease], and if the prefix overlaps another group's or covers the key of a lease.
func NewLeaseGroup(store KVStore, prefix, holder string, ttl time.Duration) *LeaseGroup {
	mustStore(store)
	mustHolder(holder)
	mustTTL(ttl)
	mustPrefix(prefix)
	wired.addPrefix(store, prefix)
	g := &LeaseGroup{
		family: newFamily(store, holder, ttl), prefix: prefix,
		opening: make(chan struct{}, 1), members: map[string]*Lease{},
	}
	g.family.group = g
	return g
}

// Get returns the lease for name. It returns the same Lease until Forget is called. It panics if name does not form a
// valid key or starts with "=session.".
func (g *LeaseGroup) Get(name string) *Lease {
	mustKey(g.prefix + name)
	if strings.HasPrefix(name, sessionName) {
		panic(fmt.Sprintf("kvsync: member name %q is reserved for sessions", name))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	l, ok := g.members[name]
	if !ok {
		l = newLease(g.family, g.prefix+name)
		g.members[l.key[len(g.prefix):]] = l // shares its memory
	}
	return l
}

// Forget unlocks the lease for name, if there is one, and disables it permanently. A TryLock that is in progress does
// not keep it either. A later Get creates a new Lease.
func (g *LeaseGroup) Forget(name string) {
	g.mu.Lock()
	l, ok := g.members[name]
	delete(g.members, name)
	g.mu.Unlock()
	if !ok {
		return
	}
	l.mu.Lock()
	l.dead = true
	if l.rare != nil && l.rare.gone != nil {
		close(l.rare.gone)
	}
	var tok Token
	if l.acq != nil {
		tok = l.token(l.acq)
	}
	l.mu.Unlock()
	l.Unlock(context.Background(), tok)
}

// ClaimGroup provides one claim per name under a key prefix.
type ClaimGroup struct {
	store  KVStore
	prefix string
	holder string

	mu      sync.Mutex // guards members
	members map[string]*Claim
}

// NewClaimGroup returns the group of claims whose keys start with prefix, which must end in a dot. It panics in the
// same cases as [NewLeaseGroup].
func NewClaimGroup(store KVStore, prefix, holder string) *ClaimGroup {
	mustStore(store)
	mustHolder(holder)
	mustPrefix(prefix)
	wired.addPrefix(store, prefix)
	return &ClaimGroup{store: store, prefix: prefix, holder: holder, members: map[string]*Claim{}}
}

// Get returns the claim for name, always the same Claim. It panics if name does not form a valid key.
func (g *ClaimGroup) Get(name string) *Claim {
	mustKey(g.prefix + name)
	g.mu.Lock()
	defer g.mu.Unlock()
	c, ok := g.members[name]
	if !ok {
		c = newClaim(g.store, g.prefix+name, g.holder)
		g.members[name] = c
	}
	return c
}
