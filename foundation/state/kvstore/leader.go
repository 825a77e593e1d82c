package kvstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

const (
	// calleesPrefix and a lease key name the list of the other buckets that the lease's holders have written to. The
	// list is kept in the home bucket, as names separated by spaces.
	calleesPrefix = "_callees."
	// calleeWitness is shared by all leases that write to a bucket from outside, so that none leaves a witness behind.
	calleeWitness = "_witness"
	// beforeCall and a lease key name the fault point just before a leader's write to another service's bucket.
	beforeCall = "kvstore.fence.before_call."
)

// Leader fences every write of one lease acquisition, in whichever bucket. It travels in a context (WithLeader), so a
// service that the leader calls needs no fencing code of its own. It is safe for concurrent use, and concurrent
// writes to one bucket share batches.
//
// Before its first write to another bucket, a Leader stamps that bucket and then adds it to a list in its home bucket,
// through the home fence. A successor stamps the home bucket and then every bucket on the list. So either the old
// leader fails to list a bucket and never writes to it, or the successor stamps that bucket too, even if it has
// nothing to write there.
type Leader struct {
	bucket *Bucket
	home   *Fence
	queue  groupcommit.Queue[*Fence, *leaderWrite]

	mu      sync.Mutex
	callees map[string]*Fence // by bucket name; nil until this term first writes to the bucket
}

type leaderKey struct{}

// WithLeader returns a context whose writes are fenced by l: those of Bucket, Store and package records. The sync
// bucket and B-trees, which merge the writes of many callers, are exempt.
func WithLeader(ctx context.Context, l *Leader) context.Context {
	return context.WithValue(ctx, leaderKey{}, l)
}

// LeaderOf returns the Leader that fences the writes of ctx, or nil.
func LeaderOf(ctx context.Context) *Leader {
	leader, _ := ctx.Value(leaderKey{}).(*Leader)
	return leader
}

// WithoutLeader returns a context for writes that must succeed even for a deposed leader, such as releasing a
// reservation.
func WithoutLeader(ctx context.Context) context.Context { return WithLeader(ctx, nil) }

// Lead stamps b, the home bucket of the lease's service, and returns the Leader for the acquisition tok. Call
// FenceCallees before reading the state of other services.
func (b *Bucket) Lead(ctx context.Context, leaseKey string, tok kvsync.Token) (*Leader, error) {
	home, err := b.Fence(ctx, leaseKey, tok)
	if err != nil {
		return nil, err
	}
	l := &Leader{bucket: b, home: home, queue: newLeaderQueue(), callees: map[string]*Fence{}}
	list, err := home.store.Last(ctx, calleesPrefix+leaseKey)
	if err != nil && !errors.Is(err, kvsync.ErrNotFound) {
		return nil, home.done(err)
	}
	for name := range strings.FieldsSeq(string(list.Value)) {
		l.callees[name] = nil
	}
	return l, nil
}

// Home returns the fence of the home bucket.
func (l *Leader) Home() *Fence { return l.home }

// FenceCallees stamps the buckets that earlier leaders have written to. It is idempotent.
func (l *Leader) FenceCallees(ctx context.Context) error {
	return l.eachCallee(ctx, func(b *Bucket) error {
		_, err := b.Fence(ctx, l.home.leaseKey, l.home.tok)
		return err
	})
}

// Retire deletes the lease's stamps from other buckets, for a lease that will not be used again. Late writes still
// fail: they expect a stamp that is gone, and a new stamp is only used after a write through the home fence.
func (l *Leader) Retire(ctx context.Context) error {
	if len(l.calleeNames()) == 0 {
		return nil
	}
	if err := l.eachCallee(ctx, func(b *Bucket) error { return l.deleteStamp(ctx, b) }); err != nil {
		return err
	}
	return l.writeList(ctx, true)
}

func (l *Leader) deleteStamp(ctx context.Context, b *Bucket) error {
	_, err := b.write(ctx, func(s *natskv.Store) (uint64, error) {
		stamp := &Fence{store: s, leaseKey: l.home.leaseKey}
		generation, seq, err := stamp.current(ctx)
		if err != nil || generation == 0 || generation > l.home.Generation() {
			return 0, err
		}
		return b.swap(ctx, s, Write{Key: fencePrefix + l.home.leaseKey, Delete: true, Expect: &seq})
	})
	return err
}

// eachCallee visits the listed buckets in parallel, so that an unavailable one does not delay the others. It skips
// buckets that are lost: their stamps are gone too, so late writes to them fail.
func (l *Leader) eachCallee(ctx context.Context, visit func(*Bucket) error) error {
	names := l.calleeNames()
	errs := make([]error, len(names))
	var visits sync.WaitGroup
	for i, name := range names {
		visits.Go(func() {
			exists, err := Exists(ctx, l.bucket.js, name)
			if exists {
				err = visit(l.bucket.sibling(name))
			}
			if err != nil {
				errs[i] = fmt.Errorf("bucket %s: %w", name, err)
			}
		})
	}
	visits.Wait()
	return errors.Join(errs...)
}

func (l *Leader) calleeNames() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.callees))
}

// fenceFor returns the fence for writes to b, and sets it up on first use.
func (l *Leader) fenceFor(ctx context.Context, b *Bucket) (*Fence, error) {
	if b.name == l.bucket.name {
		return l.home, nil
	}
	if f := l.addCallee(b.name, nil); f != nil {
		return f, nil
	}
	f, err := b.Fence(ctx, l.home.leaseKey, l.home.tok)
	if err != nil {
		return nil, err
	}
	f.witness = calleeWitness
	f.point = beforeCall + f.leaseKey
	// Write the list even if it has the bucket already: the write proves that no successor existed at the stamp.
	if err := l.writeList(ctx, false); err != nil {
		return nil, err
	}
	return l.addCallee(b.name, f), nil
}

// addCallee adds a bucket to the list in memory, and returns its fence. The first fence that is not nil is kept.
func (l *Leader) addCallee(name string, f *Fence) *Fence {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.callees[name] == nil {
		l.callees[name] = f
	}
	return l.callees[name]
}

// writeList stores or deletes the list of callees through the home fence.
func (l *Leader) writeList(ctx context.Context, remove bool) error {
	_, err := l.home.guarded(ctx, true, func(seq uint64, _ bool) (uint64, error) {
		return l.home.store.Send(ctx, "list callees", natskv.Message{
			Key:    calleesPrefix + l.home.leaseKey,
			Value:  []byte(strings.Join(l.calleeNames(), " ")), // read in the fence's turn, so the list only grows
			Delete: remove,
			Guard:  &natskv.Guard{Key: fencePrefix + l.home.leaseKey, Seq: seq},
		})
	})
	return err
}

// sibling returns a handle of another bucket, with the connection and the settings of b. The handle never creates
// the bucket, because running processes would accept the empty one in place of a bucket that was lost.
func (b *Bucket) sibling(name string) *Bucket {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.siblings[name] == nil {
		if b.siblings == nil {
			b.siblings = map[string]*Bucket{}
		}
		set := b.set
		set.noCreate = true
		b.siblings[name] = &Bucket{js: b.js, name: name, set: set, incarnation: b.incarnation}
	}
	return b.siblings[name]
}

// commit sends writes through the fence of the context's Leader. Without one it calls unfenced.
func (b *Bucket) commit(
	ctx context.Context, writes []Write, unfenced func(*natskv.Store) (uint64, error),
) (rev uint64, err error) {
	defer func() { NoteWrite(ctx, err) }()
	leader := LeaderOf(ctx)
	if leader == nil || b.sync {
		return b.write(ctx, unfenced)
	}
	fence, err := leader.fenceFor(ctx, b)
	if err != nil {
		return 0, err
	}
	return leader.send(ctx, fence, writes)
}
