package replicated

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// copies is how many nodes have each blob.
const copies = 2

// Store is an objectstore.Store over all nodes of a cloud, of which there is at least one.
type Store []*Node

// placement orders the nodes for a key: the preferred ones, then the local one, then the rest by hash. Nodes that have
// failed come last. The nodes in taken have a copy and are left out. Others in their zones, or without taken in the
// zone of the first node, come after those of other zones. A slow node yields to others, but not at the cost of a zone.
func (s Store) placement(key string, preferred, taken []string) []*Node {
	rank := map[*Node]int{}
	for _, n := range s {
		if !n.local {
			hash := sha256.Sum256([]byte(n.name + key))
			rank[n] = 1 + int(hash[0])<<8 + int(hash[1])
		}
		if n.slow.recent() {
			rank[n] += 1 << 17
		}
		if !slices.Contains(preferred, n.name) {
			rank[n] += 1 << 19
		}
		if n.Suspect() || n.putFailed.recent() {
			n.recheck()
			rank[n] += 1 << 20
		}
	}
	byRank := func(a, b *Node) int { return cmp.Compare(rank[a], rank[b]) }
	holds := func(n *Node) bool { return slices.Contains(taken, n.name) }
	if len(taken) == 0 && len(s) > 0 {
		first := slices.MinFunc(s, byRank)
		holds = func(n *Node) bool { return n == first }
	}
	for _, n := range s {
		sharesZone := func(other *Node) bool { return other != n && holds(other) && other.Zone == n.Zone }
		if n.Zone != "" && slices.ContainsFunc(s, sharesZone) {
			rank[n] += 1 << 18
		}
	}
	return slices.SortedFunc(slices.Values(s.without(taken)), byRank)
}

func (s Store) localNode() *Node {
	if i := slices.IndexFunc(s, func(n *Node) bool { return n.local }); i >= 0 {
		return s[i]
	}
	return nil
}

// locate asks all nodes and returns the first that has the blob.
func (s Store) locate(ctx context.Context, key string) (*Node, objectstore.Info, error) {
	type answer struct {
		node *Node
		info objectstore.Info
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(s))
	for _, n := range s {
		go func() {
			info, err := n.store.Stat(ctx, key)
			answers <- answer{n, info, err}
		}()
	}
	err := fmt.Errorf("read %s: %w", key, objectstore.ErrNotFound)
	for range s {
		a := <-answers
		if a.err == nil {
			return a.node, a.info, nil
		}
		if !errors.Is(a.err, objectstore.ErrNotFound) {
			err = a.err
		}
	}
	return nil, objectstore.Info{}, err
}

// Locate implements objectstore.Engine. Places are the names of nodes.
func (s Store) Locate(ctx context.Context, name string, skip []string) (objectstore.Replica, error) {
	untried := s.without(skip)
	if local := untried.localNode(); local != nil {
		if info, err := local.store.Stat(ctx, name); err == nil {
			return objectstore.ReplicaIn(local.store, local.name, info), nil
		}
	}
	n, info, err := untried.locate(ctx, name)
	if err != nil {
		return objectstore.Replica{}, err
	}
	return objectstore.ReplicaIn(n.store, n.name, info), nil
}

// Vacancies implements framed.Spreader.
func (s Store) Vacancies(name string, taken []string) []objectstore.Replica {
	if len(taken) >= copies {
		return nil
	}
	var vacancies []objectstore.Replica
	for _, n := range s.placement(name, nil, taken) {
		vacancies = append(vacancies, objectstore.ReplicaIn(n.store, n.name, objectstore.Info{Key: name}))
	}
	return vacancies
}

func (s Store) without(names []string) Store {
	return slices.DeleteFunc(slices.Clone(s), func(n *Node) bool { return slices.Contains(names, n.name) })
}

// Responding returns the store of the nodes that answer now, which may be none, and the names of the others.
func (s Store) Responding(ctx context.Context) (up Store, down []string) {
	errs := make([]error, len(s))
	var wg sync.WaitGroup
	for i, n := range s {
		if !n.local {
			wg.Go(func() { _, errs[i] = n.Space(ctx) })
		}
	}
	wg.Wait()
	for i, n := range s {
		if errs[i] != nil {
			down = append(down, n.name)
		}
	}
	return s.without(down), down
}

// Get implements objectstore.Store.
func (s Store) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	err, n := objectstore.ErrNotFound, s.localNode()
	for untried := s; len(untried) > 0; n = nil {
		var body io.ReadCloser
		var failed error
		if n == nil {
			n, _, failed = untried.locate(ctx, key)
		}
		if n != nil {
			if body, failed = n.store.Get(ctx, key, offset, length); failed == nil {
				return body, nil
			}
		}
		if errors.Is(err, objectstore.ErrNotFound) {
			err = failed
		}
		if n == nil {
			break
		}
		untried = slices.DeleteFunc(slices.Clone(untried), func(other *Node) bool { return other == n })
	}
	return nil, err
}

// Stat implements objectstore.Store.
func (s Store) Stat(ctx context.Context, key string) (objectstore.Info, error) {
	_, info, err := s.locate(ctx, key)
	return info, err
}

// Delete implements objectstore.Store. The copy of a node that is down stays until the sweep.
func (s Store) Delete(ctx context.Context, key string) error {
	up := slices.DeleteFunc(slices.Clone(s), (*Node).Suspect)
	if len(up) == 0 {
		up = s
	}
	errs := make([]error, len(up))
	var wg sync.WaitGroup
	for i, n := range up {
		remove := func(ctx context.Context) error { return n.store.Delete(ctx, key) }
		wg.Go(func() { errs[i] = n.unlessSilent(ctx, remove) })
	}
	wg.Wait()
	for i, n := range up {
		if errs[i] != nil && (!n.Suspect() || !slices.Contains(errs, nil)) {
			return errs[i]
		}
	}
	return nil
}

// List implements objectstore.Store. Every node must answer.
func (s Store) List(ctx context.Context, prefix string, visit func(objectstore.Info) error) error {
	if len(s) > 1 {
		visit = objectstore.Unique(visit)
	}
	for _, n := range s {
		if err := n.store.List(ctx, prefix, visit); err != nil {
			return err
		}
	}
	return nil
}
