package kvsync

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// LeaseGroup provides one lease per name under a key prefix. The process renews a single session for all the members
// that it holds. They are valid as long as the session is, and are lost with it.
type LeaseGroup struct {
	*leaseConfig
	prefix        string // of the members' keys; empty for a Session
	sessionPrefix string

	sessionLock chan struct{} // a cancellable mutex for starting or closing the session
	current     atomic.Pointer[session]
	idleCheck   atomic.Bool // requests a check whether the session is still needed
	user        *Lease      // a member that needed the session at the last check; guarded by sessionLock

	mu      sync.Mutex // guards the fields below; never held with a lease's mutex
	members map[string]*Lease
	leaving []*Lease // removed from members, but possibly still held
	orphans []orphan
	doubts  map[string]doubt // by key
}

// NewLeaseGroup returns the group of leases whose keys start with prefix, which must end in a dot. It panics on the
// same programming errors as [NewLease], and if the prefix overlaps another group's or covers the key of a lease.
func NewLeaseGroup(store KVStore, prefix, holder string, ttl time.Duration) *LeaseGroup {
	mustStore(store)
	mustHolder(holder)
	mustTTL(ttl)
	mustPrefix(prefix)
	registered.addPrefix(store, prefix)
	return newLeaseGroup(newLeaseConfig(store, holder, ttl), prefix, prefix+sessionName)
}

func newLeaseGroup(config *leaseConfig, prefix, sessionPrefix string) *LeaseGroup {
	g := &LeaseGroup{
		leaseConfig: config, prefix: prefix, sessionPrefix: sessionPrefix,
		sessionLock: make(chan struct{}, 1), members: map[string]*Lease{},
	}
	g.leaseConfig.group = g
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
		l = newLease(g.leaseConfig, g.prefix+name)
		g.members[l.key[len(g.prefix):]] = l // shares memory with the key
	}
	return l
}

// Forget unlocks the lease for name, if there is one, and disables it permanently. A TryLock that is in progress does
// not keep it either. A later Get creates a new Lease.
func (g *LeaseGroup) Forget(name string) {
	g.mu.Lock()
	l, ok := g.members[name]
	g.mu.Unlock()
	if ok {
		defer g.removeMember(l)()
		l.forget()
	}
}

// removeMember removes l from the group, unless another Lease has replaced it. Call unlocked once l cannot be held any
// more: until then, its record must not be taken for one without a holder.
func (g *LeaseGroup) removeMember(l *Lease) (unlocked func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.memberLocked(l.key) == l {
		delete(g.members, l.key[len(g.prefix):])
	}
	g.leaving = append(g.leaving, l)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		i := slices.Index(g.leaving, l)
		g.leaving = slices.Delete(g.leaving, i, i+1)
	}
}

func (g *LeaseGroup) memberLocked(key string) *Lease { return g.members[key[len(g.prefix):]] }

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
	registered.addPrefix(store, prefix)
	return &ClaimGroup{store: store, prefix: prefix, holder: holder, members: map[string]*Claim{}}
}

// Get returns the claim for name. It returns the same Claim until that is closed. It panics if name does not form a
// valid key.
func (g *ClaimGroup) Get(name string) *Claim {
	mustKey(g.prefix + name)
	g.mu.Lock()
	defer g.mu.Unlock()
	c, ok := g.members[name]
	if !ok {
		c = newClaim(g.store, g.prefix+name, g.holder)
		c.unregister = func() { g.removeMember(name) }
		g.members[name] = c
	}
	return c
}

// For returns a new claim on name for another holder than the group's, for a process that claims on behalf of others.
// The group does not keep it, so it needs no Close. Claims of different holders exclude each other. Two of the same
// holder do not, because each adopts the record of the other. For panics if name or holder is invalid.
func (g *ClaimGroup) For(name, holder string) *Claim {
	mustKey(g.prefix + name)
	mustHolder(holder)
	return newClaim(g.store, g.prefix+name, holder)
}

func (g *ClaimGroup) removeMember(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.members, name)
}
