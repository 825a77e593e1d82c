package btree

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	defaultPageSize = 16 << 10
	// maxCommits bounds the transactions that a Store has under way, and so its load on the server.
	maxCommits = 16
	// patience is how long an operation is tried again while other writers get in its way.
	patience = 20 * time.Second
)

// ErrNoTree is a tree that was never created, or was dropped.
var ErrNoTree = errors.New("btree: no such tree")

// errStale says that the pages which an operation has seen do not fit together, because one has changed since.
var errStale = errors.New("btree: a page has changed")

// Reader is the reading half of KV.
type Reader interface {
	// GetShared returns the current entry, whose value must not be modified.
	GetShared(ctx context.Context, key string) (kvstore.Entry, error)
	Heads(ctx context.Context, prefix string) ([]kvstore.Entry, error)
}

// KV is what a Store needs of a *kvstore.Bucket.
type KV interface {
	Reader
	Update(ctx context.Context, key string, value []byte, rev uint64) (uint64, error)
	Delete(ctx context.Context, key string) error
	DeleteAt(ctx context.Context, key string, rev uint64) error
	// Batch returns the revision of its last write, or 0 if it does not know it.
	Batch(ctx context.Context, writes []kvstore.Write) (uint64, error)
}

// Store is the trees of one KV bucket. It is safe for concurrent use.
type Store struct {
	kv       KV
	pageSize int
	cache    cache
	commits  chan struct{}
	// reshaping lets the splits and merges of a tree take turns, which would otherwise fight over inner pages.
	reshaping *kvstore.Turns
	// contending does the same for the retries of transactions with several leaves. Those that wait for different
	// leaves but share one, such as a counter's, would otherwise defeat each other until they give up.
	contending *kvstore.Turns
	updates    groupcommit.Queue[queue, *update]
}

// New makes a Store. A page is split when its rows exceed pageSize bytes; 0 is the default.
func New(kv KV, pageSize int) *Store {
	s := &Store{kv: kv, pageSize: cmp.Or(pageSize, defaultPageSize),
		commits: make(chan struct{}, maxCommits), reshaping: kvstore.NewTurns(), contending: kvstore.NewTurns()}
	s.updates = newUpdates(s).Do
	return s
}

func pageKey(tree, id string) string { return tree + "." + id }

// newID returns 80 random bits. IDs are never used again, so a stale pointer cannot lead to another page.
func newID() string { return rand.Text()[:16] }

// Create makes an empty tree and returns its ID.
func (s *Store) Create(ctx context.Context) (string, error) {
	tree := newID()
	_, err := s.kv.Update(ctx, pageKey(tree, rootID), new(page).encode(), 0)
	return tree, err
}

// Exists reports whether a tree exists.
func (s *Store) Exists(ctx context.Context, tree string) (bool, error) {
	_, err := s.fetch(ctx, tree, rootID)
	if errors.Is(err, ErrNoTree) {
		return false, nil
	}
	return err == nil, err
}

// Trees returns the IDs of all trees that have pages, including dropped trees that were not destroyed.
func (s *Store) Trees(ctx context.Context) ([]string, error) {
	pages, err := s.kv.Heads(ctx, "")
	if err != nil {
		return nil, err
	}
	trees := make([]string, len(pages))
	for i, e := range pages {
		trees[i], _, _ = strings.Cut(e.Key, ".")
	}
	return slices.Compact(trees), nil
}

// Destroy deletes every page of a tree, the root first. It can be called again after a failure.
func (s *Store) Destroy(ctx context.Context, tree string) error {
	s.cache.remove(pageKey(tree, rootID))
	if err := s.kv.Delete(ctx, pageKey(tree, rootID)); err != nil {
		return err
	}
	return s.deletePages(ctx, tree)
}

// Purge is Destroy for a tree that was dropped. So much must not rest on a read: it first proves by a conditional write
// that the root is gone, and is kvstore.ErrConflict if it is not.
func (s *Store) Purge(ctx context.Context, tree string) error {
	_, err := s.kv.Batch(ctx, []kvstore.Write{{Key: pageKey(tree, rootID), Delete: true, Expect: new(uint64)}})
	if err != nil {
		return err
	}
	return s.deletePages(ctx, tree)
}

func (s *Store) deletePages(ctx context.Context, tree string) error {
	pages, err := s.kv.Heads(ctx, pageKey(tree, ""))
	if err != nil {
		return err
	}
	for _, e := range pages {
		if err := s.kv.Delete(ctx, e.Key); err != nil {
			return err
		}
	}
	return nil
}

// Scan returns the current rows with from <= key < to of the one leaf that covers from, and where the next leaf
// begins: "" when the range has ended. The rows must not be changed.
func (s *Store) Scan(ctx context.Context, tree, from, to string) (rows []Row, next string, err error) {
	leaf, err := s.locate(ctx, tree, from, 0, true)
	if err != nil {
		return nil, "", err
	}
	if !leaf.reaches(to) {
		next = leaf.high
	}
	return leaf.between(from, to), next, nil
}

// fetch reads the current state of a page.
func (s *Store) fetch(ctx context.Context, tree, id string) (*page, error) {
	key := pageKey(tree, id)
	e, err := s.kv.GetShared(ctx, key)
	if errors.Is(err, kvstore.ErrNotFound) {
		s.cache.remove(key)
		if id == rootID {
			return nil, ErrNoTree
		}
		return nil, fmt.Errorf("%w: %s is missing", errStale, key)
	}
	if err != nil {
		return nil, err
	}
	if p := s.cache.get(key); p != nil && p.rev == e.Rev {
		return p, nil
	}
	p, err := decodePage(id, e.Rev, e.Value)
	if err != nil {
		return nil, fmt.Errorf("read page %s: %w", key, err)
	}
	s.cache.put(key, p)
	return p, nil
}

// locate returns the page of a level that covers key, or the root if the tree is not that high. Unless fresh is set
// the page may come from the cache.
func (s *Store) locate(ctx context.Context, tree, key string, level int, fresh bool) (p *page, err error) {
	err = retry(ctx, func(again bool) error {
		for id := rootID; ; id = p.child(key) {
			if p = s.cache.get(pageKey(tree, id)); p == nil || again || fresh && p.level <= level {
				if p, err = s.fetch(ctx, tree, id); err != nil {
					return err
				}
			}
			if !p.covers(key) {
				return errStale
			}
			if p.level <= level {
				return nil
			}
		}
	})
	return p, err
}

// retry calls try until no other writer gets in its way.
func retry(ctx context.Context, try func(again bool) error) error {
	start := time.Now()
	for n := 0; ; n++ {
		err := try(n > 0)
		if !errors.Is(err, errStale) && !errors.Is(err, kvsync.ErrRevisionMismatch) {
			return err
		}
		if time.Since(start) > patience {
			return fmt.Errorf("%w: gave up after %d tries: %s", kvsync.ErrUnavailable, n+1, err)
		}
		if n == 0 {
			continue // most likely the cache was out of date
		}
		select {
		case <-time.After(mathrand.N(time.Millisecond << min(n, 4))):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
