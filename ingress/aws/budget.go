package awsingress

import (
	"cmp"
	"context"
	"slices"
	"sync"
)

// overdraftDivisor gives the part of a budget by which owners that need little may exceed it. They then need not wait
// for the long requests of an owner that has taken everything.
const overdraftDivisor = 8

// budget shares bytes of memory. One owner can hold all of them, and freed bytes go to the owner that holds the least.
type budget struct {
	total int64

	mu      sync.Mutex
	used    int64
	owners  map[string]int64
	waiting []*claim
}

func newBudget(total int64) *budget { return &budget{total: total, owners: map[string]int64{}} }

// claim is a request's part of a budget. It grows only while all that it may still need is free. The claim that grew
// last can therefore always finish, and half-read bodies cannot deadlock.
type claim struct {
	budget *budget
	owner  string
	limit  int64
	// overdraft is by how much the claim may exceed the budget, if its owner holds no more than that.
	overdraft int64

	// budget.mu protects these.
	held, wanted int64
	granted      chan struct{}
}

// newClaim returns an empty claim that can grow to limit bytes, or to the whole budget if that is less.
func (b *budget) newClaim(owner string, limit int64) *claim {
	return &claim{budget: b, owner: owner, limit: min(limit, b.total), overdraft: b.total / overdraftDivisor}
}

// growTo waits until the claim holds size bytes, and reports false if ctx ends first.
func (c *claim) growTo(ctx context.Context, size int64) bool {
	b := c.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	c.wanted = min(size, c.limit)
	if c.wanted <= c.held {
		return true
	}
	granted := make(chan struct{})
	c.granted = granted
	b.waiting = append(b.waiting, c)
	b.grantLocked()
	b.mu.Unlock()
	select {
	case <-granted:
	case <-ctx.Done():
	}
	b.mu.Lock()
	if i := slices.Index(b.waiting, c); i >= 0 {
		b.waiting = slices.Delete(b.waiting, i, i+1)
		b.grantLocked()
		return false
	}
	return true
}

// release returns the claim's bytes. It may be called more than once.
func (c *claim) release() {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	c.resizeLocked(0)
	c.budget.grantLocked()
}

func (c *claim) resizeLocked(size int64) {
	b := c.budget
	b.used += size - c.held
	b.owners[c.owner] += size - c.held
	c.held = size
	if b.owners[c.owner] == 0 {
		delete(b.owners, c.owner)
	}
}

func (b *budget) grantLocked() {
	for c := b.nextLocked(); c != nil; c = b.nextLocked() {
		b.waiting = slices.DeleteFunc(b.waiting, func(other *claim) bool { return other == c })
		c.resizeLocked(c.wanted)
		close(c.granted)
	}
}

// nextLocked returns a waiting claim that may grow, or nil. New claims take turns, so that large ones do not starve.
func (b *budget) nextLocked() *claim {
	if len(b.waiting) == 0 {
		return nil
	}
	for _, c := range b.waiting { // half-read bodies go first, or new ones would take the memory that they need
		if c.held > 0 && b.used+c.limit-c.held <= b.total {
			return c
		}
	}
	first := slices.MinFunc(b.waiting, func(x, y *claim) int {
		return cmp.Compare(b.owners[x.owner], b.owners[y.owner])
	})
	for _, c := range b.waiting {
		rest := c.limit - c.held
		if b.used+rest <= b.total && c == first {
			return c
		}
		if b.used+rest <= b.total+c.overdraft && b.owners[c.owner]+rest <= c.overdraft {
			return c
		}
	}
	return nil
}
