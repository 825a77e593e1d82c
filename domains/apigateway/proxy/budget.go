package proxy

import (
	"errors"
	"io"
	"sync"

	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
)

// freeBytes of each response do not count, so that large responses cannot keep small ones out.
const freeBytes = 64 << 10

var errBudgetSpent = errors.New("too many large responses are in progress")

// budget bounds the responses of HTTP integrations, which stay in memory until their clients have read them.
type budget struct {
	limit int

	mu       sync.Mutex
	total    int
	accounts map[string]int
}

func (b *budget) take(account string, size int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.total+size > b.limit || b.accounts[account]+size > memorylimit.AccountShare(b.limit) {
		return false
	}
	if b.accounts == nil {
		b.accounts = map[string]int{}
	}
	b.total += size
	b.accounts[account] += size
	return true
}

func (b *budget) release(account string, size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.total -= size
	b.accounts[account] -= size
	if b.accounts[account] == 0 {
		delete(b.accounts, account)
	}
}

// chargedReader takes what it reads from a budget, and adds it to the exchange's buffered bytes.
type chargedReader struct {
	body   io.Reader
	budget *budget
	x      *exchange
	read   int
}

// Read implements io.Reader.
func (r *chargedReader) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	r.read += n
	if due := r.read - freeBytes - r.x.buffered; due > 0 {
		if !r.budget.take(r.x.target.Account, due) {
			return 0, errBudgetSpent
		}
		r.x.buffered += due
	}
	return n, err
}
