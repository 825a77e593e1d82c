package buffers

import (
	"context"
	"sync"
)

// Budget counts buffered bytes, in total and for each account. It is safe for concurrent use.
type Budget struct {
	limit, share int

	mu       sync.Mutex
	total    int
	accounts map[string]int
	// freed is closed and replaced when bytes are released.
	freed chan struct{}
}

// New returns a Budget of limit bytes, of which one account can hold share.
func New(limit, share int) *Budget {
	return &Budget{limit: limit, share: share, accounts: map[string]int{}, freed: make(chan struct{})}
}

// Take adds a piece of a body, or reports false if ctx ends first. It waits until the rest of the body would fit too.
// The body that grew last can therefore always finish, and half-read bodies cannot deadlock.
func (b *Budget) Take(ctx context.Context, account string, piece, rest int) bool {
	need := piece + max(rest, 0)
	b.mu.Lock()
	for b.total+need > b.limit || b.accounts[account]+need > b.share {
		freed := b.freed
		b.mu.Unlock()
		select {
		case <-freed:
		case <-ctx.Done():
			return false
		}
		b.mu.Lock()
	}
	b.total += piece
	b.accounts[account] += piece
	b.mu.Unlock()
	return true
}

// Release returns bytes that Take has added.
func (b *Budget) Release(account string, size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.total -= size
	b.accounts[account] -= size
	if b.accounts[account] == 0 {
		delete(b.accounts, account)
	}
	close(b.freed)
	b.freed = make(chan struct{})
}
