package btree

import (
	"context"
	"errors"

	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
)

// maxWaiting bounds the updates that wait for one leaf.
const maxWaiting = 4096

// queue names the updates that share commits: those that route leads to the same page.
type queue struct{ tree, page string }

// update is a call of Update that waits for its commit.
type update struct {
	near   string
	change func(*Tx) error
	// misrouted is set in place of running change if the update belongs in another queue.
	misrouted bool
	// proposed is set once change has succeeded, so that its writes may have been sent to the store.
	proposed bool
}

func (u *update) run(tx *Tx) error {
	err := u.change(tx)
	u.proposed = u.proposed || err == nil
	return err
}

// proposedError is the error of an update whose writes may have been sent to the store.
type proposedError struct{ error }

func (e proposedError) Unwrap() error { return e.error }

// MayHaveCommitted reports whether an update that failed with err had proposed its writes to the store. If so, leave
// the blobs that they refer to for garbage collection: a deposed leader can reject a write that its successor stores,
// and the repeated change then fails because of its own first run.
func MayHaveCommitted(err error) bool {
	_, proposed := errors.AsType[proposedError](err)
	return proposed
}

func newUpdates(s *Store) *groupcommit.Group[queue, *update] {
	// Tx.full limits a commit, by what its updates have written.
	return groupcommit.New(groupcommit.Options[queue, *update]{
		Commit: s.commitUpdates, MaxBatch: maxWaiting, MaxQueue: maxWaiting,
	})
}

// Update runs change as a transaction; if it returns an error, nothing is written and Update returns that error.
// near is a key that change uses: updates near each other share a commit. change may be called several times, on
// another goroutine, but not after Update has returned; only its last call counts.
//
// After an error that is kvsync.ErrUnknownOutcome the transaction may have committed, or may still commit. With too
// many updates waiting, the error is groupcommit.ErrOverloaded. Check [MayHaveCommitted] before deleting data
// because of any error.
func (s *Store) Update(ctx context.Context, tree, near string, change func(*Tx) error) error {
	for {
		u := &update{near: near, change: change}
		err := s.updates(ctx, s.route(tree, near), u)
		if err != nil && u.proposed {
			return proposedError{err}
		}
		if !u.misrouted {
			return err
		}
	}
}

// route returns the queue of the leaf that covers key according to the cache, or else of the first page on the way
// that is not cached. It reads nothing, so that a crowd of updates does not fetch one page many times.
func (s *Store) route(tree, key string) queue {
	for id := rootID; ; {
		p := s.cache.get(pageKey(tree, id))
		if p == nil || p.level == 0 || !p.covers(key) {
			return queue{tree, id}
		}
		id = p.child(key)
	}
}

// commitUpdates finishes as many updates as fit into one transaction, and returns their number.
func (s *Store) commitUpdates(ctx context.Context, q queue, calls []*groupcommit.Call[*update]) (n int, err error) {
	select {
	case s.commits <- struct{}{}:
		defer func() { <-s.commits }()
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	if _, err := s.locate(ctx, q.tree, calls[0].Item.near, 0, false); err != nil {
		return 0, err
	}
	// The leaf may have been split since they were queued, or has only now become known.
	for _, call := range calls {
		call.Item.misrouted = s.route(q.tree, call.Item.near) != q
	}
	var tx *Tx
	err = retry(ctx, func(again bool) error {
		if again && tx.leavesRead() > 1 {
			release, err := s.contending.Take(ctx, q.tree)
			if err != nil {
				return err
			}
			defer release()
		}
		tx = s.begin(ctx, q.tree, again)
		for n = 0; n < len(calls) && !tx.full(); n++ {
			if call := calls[n]; !call.Item.misrouted {
				tx.apply(func() error {
					return call.Run(func() error { return call.Item.run(tx) })
				})
			}
		}
		return tx.commit(ctx)
	})
	return n, err
}
