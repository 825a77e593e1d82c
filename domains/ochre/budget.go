package ochre

import (
	"sync"

	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
)

// budget bounds the request bodies that the OpenAI endpoint holds in memory. Bodies that are read before authentication
// count as those of one account.
type budget struct {
	limit int

	mu        sync.Mutex
	total     int
	byAccount map[string]int
}

// add counts bytes, which may be negative, and reports whether the account is within its bounds.
func (b *budget) add(account string, n int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.total += n
	if b.byAccount[account] += n; b.byAccount[account] == 0 {
		delete(b.byAccount, account)
	}
	return b.total <= b.limit && b.byAccount[account] <= memorylimit.AccountShare(b.limit)
}
