package logs

import (
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// pager is resource.Page for items that are too many to hold in memory. They may be added in any order.
type pager[T any] struct {
	sealer  resource.Sealer
	request resource.PageRequest
	name    func(T) string
	after   string
	// items are sorted. The one beyond the page's size shows that another page follows.
	items []T
}

func newPager[T any](sealer resource.Sealer, request resource.PageRequest, name func(T) string) (*pager[T], error) {
	after, err := request.After(sealer)
	return &pager[T]{sealer: sealer, request: request, name: name, after: after}, err
}

func (p *pager[T]) add(items ...T) {
	compare := func(item T, name string) int { return strings.Compare(p.name(item), name) }
	for _, item := range items {
		if name := p.name(item); name > p.after {
			at, _ := slices.BinarySearchFunc(p.items, name, compare)
			p.items = slices.Insert(p.items, at, item)
			p.items = p.items[:min(len(p.items), p.request.Size+1)]
		}
	}
}

// full reports whether items with later names can no longer change the result.
func (p *pager[T]) full() bool { return len(p.items) > p.request.Size }

func (p *pager[T]) page() ([]T, *string, error) {
	return resource.Page(p.sealer, p.request, p.items, p.name)
}
