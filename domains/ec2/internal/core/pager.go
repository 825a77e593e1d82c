package core

import (
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// pagerBatch is the number of items that a Pager filters at a time.
	pagerBatch = 500
	// maxBatchedCost is the highest filterCost at which a Pager uses batches. List limits the comparisons of each call,
	// so batches would multiply the time that costlier filters can take.
	maxBatchedCost = 32
)

// Pager returns the same page as List, but drops the items that cannot be on it while they are added.
type Pager[A any] struct {
	list    func(Query, []A) ([]A, *string, error)
	id      func(*A) string
	query   Query
	named   map[string]bool
	batched bool

	// pending items have not been filtered yet; kept ones have.
	pending, kept []A
	// beyond is the lowest ID of a matching item that is known to come after the page, or "".
	beyond string
	err    error
}

// NewPager creates a Pager for one request.
func NewPager[A any](sealer resource.Sealer, call *aws.Call, l resource.Listing[A], q Query) *Pager[A] {
	p := &Pager[A]{
		list:    func(q Query, items []A) ([]A, *string, error) { return List(sealer, call, l, q, items) },
		id:      l.ID,
		query:   q,
		named:   map[string]bool{},
		batched: len(q.IDs) == 0 && filterCost(q.Filters) <= maxBatchedCost,
		pending: []A{},
	}
	for _, id := range q.IDs {
		p.named[id] = true
	}
	return p
}

// filterCost estimates how often filters can compare each byte of an item.
func filterCost(filters []api.Filter) int {
	cost := 0
	for _, f := range filters {
		for _, value := range f.Values {
			_, retried, _ := strings.Cut(value, "*")
			cost += 1 + len(retried)
		}
	}
	return cost
}

// Add offers an item for the page. Items can come in any order, and their IDs must be distinct.
func (p *Pager[A]) Add(item A) {
	id := p.id(&item)
	if p.err != nil || len(p.named) > 0 && !p.named[id] || p.beyond != "" && id > p.beyond {
		return
	}
	p.pending = append(p.pending, item)
	if !p.batched || len(p.pending) < pagerBatch {
		return
	}
	p.kept = append(p.kept, p.reduce(p.pending)...)
	p.pending = p.pending[:0]
	if len(p.kept) > 2*maxPageSize {
		p.kept = p.reduce(p.kept)
	}
}

// reduce returns the page of some items and the match that follows it, which shows that a token is needed.
func (p *Pager[A]) reduce(items []A) []A {
	page, next, err := p.list(p.query, items)
	var following []A
	if next != nil {
		following, _, err = p.list(Query{
			IDs: p.query.IDs, Filters: p.query.Filters, MaxResults: new(int32(1)), NextToken: next,
		}, items)
	}
	if err != nil {
		p.err = err
	}
	if len(following) > 0 {
		p.beyond = p.id(&following[0])
	}
	return append(page, following...)
}

// Page returns the requested page and the token of the next one.
func (p *Pager[A]) Page() ([]A, *string, error) {
	if p.err != nil {
		return nil, nil, p.err
	}
	return p.list(p.query, append(p.pending, p.kept...))
}

// ListRecords renders the records of one type and returns the requested page and the token of the next one.
func ListRecords[T, A any, P records.Pointer[T]](sealer resource.Sealer, call *aws.Call, l resource.Listing[A], q Query,
	snapshot *records.Snapshot, render func(P) A) ([]A, *string, error) {
	pager := NewPager(sealer, call, l, q)
	for r := range Candidates[T, P](snapshot, q) {
		pager.Add(render(r))
	}
	return pager.Page()
}
