package kvstore

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// SyncBucket is the name of the bucket that holds all claims, leases and elections.
const SyncBucket = "spinifex-sync"

// openTimeout bounds one attempt to open a bucket, its creation included.
const openTimeout = 10 * time.Second

// Entry is the value of a key at a revision. Deleted is set only in a [Change].
type Entry = natskv.Entry

// Change is one event of [Bucket.Follow].
type Change = natskv.Change

// Bucket is a KV bucket that is opened at first use. It implements kvsync.KVStore, kvsync.Watcher,
// kvsync.Notifier, kvsync.Identity and kvsync.Recorder, and is safe for concurrent use.
type Bucket struct {
	js   jetstream.JetStream
	name string
	set  settings
	sync bool // the sync bucket

	incarnation string

	mu sync.Mutex
	// Everything below is protected by mu.
	opened *opened
	flight *flight
	// siblings are the other buckets that this one's leaders have written to, by name.
	siblings map[string]*Bucket
}

// opened is what an open yields.
type opened struct {
	store  *natskv.Store
	kv     jetstream.KeyValue
	doubts doubts // of fenced writes
	// life is that of the bucket of the locks when this one last did what it was asked to, see WithLocks.
	life atomic.Int64
	loss loss
}

// flight is one attempt to open, shared by everybody who waits for it.
type flight struct {
	done   chan struct{} // closed when opened or err is set
	opened *opened
	err    error
}

// Open returns a handle for the named bucket. It does no I/O. An invalid name is reported on first use.
func Open(js jetstream.JetStream, bucket string, opts ...Option) *Bucket {
	return &Bucket{js: js, name: bucket, set: newSettings(opts), sync: bucket == SyncBucket, incarnation: nuid.Next()}
}

// OpenSyncBucket returns a handle for the bucket of locks. It does no I/O. Give it a dedicated connection without a
// reconnect buffer, which could otherwise send a compare-and-swap seconds after its caller gave up.
func OpenSyncBucket(js jetstream.JetStream, opts ...Option) *Bucket {
	return Open(js, SyncBucket, opts...)
}

// Name returns the bucket's name.
func (b *Bucket) Name() string { return b.name }

// KV returns the underlying NATS handle, opening the bucket if necessary. Its reads go to the stream's leader.
func (b *Bucket) KV(ctx context.Context) (jetstream.KeyValue, error) {
	o, err := b.open(ctx)
	if err != nil {
		return nil, err
	}
	return o.kv, nil
}

// open returns the open bucket. Nobody holds the lock while the network is waited for: the attempt
// runs by itself, bounded by openTimeout, and a caller leaves it when its ctx ends.
func (b *Bucket) open(ctx context.Context) (*opened, error) {
	if ctx.Err() != nil {
		return nil, unavailable(b.name, context.Cause(ctx))
	}
	b.mu.Lock()
	if b.opened != nil {
		o := b.opened
		b.mu.Unlock()
		return o, nil
	}
	f := b.flight
	if f == nil {
		f = &flight{done: make(chan struct{})}
		b.flight = f
		go b.fly(context.WithoutCancel(ctx), f)
	}
	b.mu.Unlock()
	select {
	case <-f.done:
		return f.opened, f.err
	case <-ctx.Done():
		return nil, unavailable(b.name, context.Cause(ctx))
	}
}

// fly makes one attempt and tells everybody who waits.
func (b *Bucket) fly(ctx context.Context, f *flight) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	if f.opened, f.err = b.connect(ctx); f.err == nil {
		f.opened.life.Store(b.life())
	}
	b.mu.Lock()
	b.opened, b.flight = f.opened, nil
	b.mu.Unlock()
	close(f.done)
}

// done translates the error of an operation on o. A bucket that may be created again is forgotten
// when it is gone, so that the next operation does so; this one is not repeated on an empty bucket.
func (b *Bucket) done(o *opened, err error) error {
	if err == nil {
		if o.loss.suspected.Load() && b.rebuiltSince(o) {
			b.forget(o) // the rebuild has accepted the loss, which o would report again
		} else {
			o.life.Store(b.life())
		}
		return nil
	}
	if !errors.Is(err, kvsync.ErrStoreRegressed) {
		return translate(err)
	}
	if b.sync {
		return &marked{errors.New(err.Error() + "; see spinifex locks rebuild"), kvsync.ErrStoreRegressed}
	}
	if b.set.recreate || b.rebuiltSince(o) {
		b.forget(o)
		return unavailable(b.name, errors.New(err.Error()))
	}
	o.loss.suspected.Store(true)
	return &marked{errors.New(err.Error() + "; see spinifex locks doctor"), kvsync.ErrStoreRegressed}
}

// forget makes the next operation open the bucket again.
func (b *Bucket) forget(o *opened) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.opened == o {
		b.opened = nil
	}
}

// rebuiltSince reports whether the bucket of the locks was made anew since this one last did what it was asked to.
func (b *Bucket) rebuiltSince(o *opened) bool {
	life := o.life.Load()
	return life != 0 && b.life() > life
}

// life tells apart the bucket of the locks that this process obeys from those made before it; 0 while it
// has not been opened or is not known.
func (b *Bucket) life() int64 {
	if b.set.locks == nil {
		return 0
	}
	seen, _ := b.set.locks.Seen()
	if seen.Created.IsZero() {
		return 0
	}
	return seen.Created.UnixNano()
}

// Seen returns what this process has observed of the bucket's stream, or false if the bucket has not been opened yet.
// It does no I/O.
func (b *Bucket) Seen() (natskv.Seen, bool) {
	b.mu.Lock()
	o := b.opened
	b.mu.Unlock()
	if o == nil {
		return natskv.Seen{}, false
	}
	return o.store.Seen(), true
}

// Bounded implements kvsync.Bounded: every call returns when its context ends, even while the bucket is opening.
func (b *Bucket) Bounded() {}

// Load implements kvsync.KVStore.
func (b *Bucket) Load(ctx context.Context, key string) ([]byte, uint64, error) {
	e, err := b.Get(ctx, key)
	return e.Value, e.Rev, err
}

// CompareAndSwap implements kvsync.KVStore.
func (b *Bucket) CompareAndSwap(ctx context.Context, key string, value []byte, rev uint64) (uint64, error) {
	w := Write{Key: key, Value: value, Expect: &rev}
	return b.write(ctx, func(s *natskv.Store) (uint64, error) { return b.swap(ctx, s, w) })
}

// CompareAndDelete implements kvsync.KVStore.
func (b *Bucket) CompareAndDelete(ctx context.Context, key string, rev uint64) error {
	w := Write{Key: key, Delete: true, Expect: &rev}
	_, err := b.write(ctx, func(s *natskv.Store) (uint64, error) { return b.swap(ctx, s, w) })
	return err
}

// Watch implements kvsync.Watcher; "" watches all keys.
func (b *Bucket) Watch(ctx context.Context, keyOrPrefix string) (<-chan kvsync.Update, error) {
	o, err := b.open(ctx)
	if err != nil {
		return nil, err
	}
	ch, err := o.store.Watch(ctx, keyOrPrefix)
	return ch, b.done(o, err)
}

// Notify implements kvsync.Notifier.
func (b *Bucket) Notify(ctx context.Context, key, secret string) {
	if o, err := b.open(ctx); err == nil && !b.set.noNotices {
		o.store.Notify(ctx, key, secret)
	}
}

// Notices implements kvsync.Notifier.
func (b *Bucket) Notices(ctx context.Context, key string) <-chan kvsync.Notice {
	o, err := b.open(ctx)
	if err != nil || b.set.noNotices {
		return nil
	}
	return o.store.Notices(ctx, key)
}

// Follow is like Watch, but includes each entry's time and marks the end of the initial entries with Change.Ready. The
// channel is closed when ctx ends or the watch fails. Call Follow again to continue.
func (b *Bucket) Follow(ctx context.Context, keyOrPrefix string) (<-chan Change, error) {
	o, err := b.open(ctx)
	if err != nil {
		return nil, err
	}
	ch, err := o.store.Follow(ctx, keyOrPrefix)
	return ch, b.done(o, err)
}

// trail is Follow of all keys, with the writes to reserved ones.
func (b *Bucket) trail(ctx context.Context) (<-chan Change, error) {
	o, err := b.open(ctx)
	if err != nil {
		return nil, err
	}
	ch, err := o.store.Trail(ctx)
	return ch, b.done(o, err)
}

// Sequence returns the sequence of the last write to the bucket according to the stream's leader.
func (b *Bucket) Sequence(ctx context.Context) (uint64, error) {
	o, err := b.open(ctx)
	if err != nil {
		return 0, err
	}
	seq, err := o.store.Sequence(ctx)
	return seq, b.done(o, err)
}

// batchEnd returns the sequence of the bucket's last entry. Unlike Sequence, it is never in the middle of a batch.
func (b *Bucket) batchEnd(ctx context.Context) (uint64, error) {
	o, err := b.open(ctx)
	if err != nil {
		return 0, err
	}
	seq, err := o.store.BatchEnd(ctx)
	return seq, b.done(o, err)
}

// barrierKey is written by Barrier. Nobody reads it.
const barrierKey = natskv.BarrierKey

// BarrierSubject returns the subject that [Bucket.Barrier] publishes to. It can be granted to a connection that may not
// write the bucket's records.
func BarrierSubject(bucket string) string { return "$KV." + bucket + "." + barrierKey }

// Barrier writes to the bucket and returns the sequence of that write. Every write acknowledged before the call has a
// lower sequence. A read cannot guarantee this, because it may be served by a leader that does not yet know that it was
// deposed.
func (b *Bucket) Barrier(ctx context.Context) (uint64, error) {
	return b.write(ctx, func(s *natskv.Store) (uint64, error) { return s.Put(ctx, barrierKey, nil) })
}

// ConfirmLeader makes the reads that follow it include every write that was acknowledged before the call. It returns
// kvsync.ErrUnavailable if the stream's leader may have been replaced. It costs about one request a second, and a
// [Bucket.Barrier] if the replicas are silent.
func (b *Bucket) ConfirmLeader(ctx context.Context) error {
	o, err := b.open(ctx)
	if err != nil {
		return err
	}
	barrier := func(ctx context.Context) error {
		_, err := b.Barrier(ctx)
		return err
	}
	if err := o.store.ConfirmLeader(ctx, barrier); err != nil {
		return b.done(o, err)
	}
	return nil
}

// Incarnation implements kvsync.Identity.
func (b *Bucket) Incarnation() string {
	if b.set.identity != nil {
		return b.set.identity.Incarnation()
	}
	return b.incarnation
}

// ProvenDead implements kvsync.Identity.
func (b *Bucket) ProvenDead(incarnation string) bool {
	return b.set.identity != nil && b.set.identity.ProvenDead(incarnation)
}

// Record implements kvsync.Recorder.
func (b *Bucket) Record(e kvsync.Event) {
	if b.set.recorder != nil {
		b.set.recorder.Record(e)
	}
}

// Get returns the entry for a key, or [ErrNotFound].
func (b *Bucket) Get(ctx context.Context, key string) (Entry, error) {
	e, err := b.GetShared(ctx, key)
	e.Value = slices.Clone(e.Value)
	return e, err
}

// GetShared is like Get, but does not copy the value, which the caller must not modify.
func (b *Bucket) GetShared(ctx context.Context, key string) (Entry, error) {
	o, err := b.open(ctx)
	if err != nil {
		return Entry{}, err
	}
	get := o.store.GetShared
	if b.sync { // leases change all the time, and must not wait for the requests of others
		get = o.store.Get
	}
	e, err := get(ctx, key)
	return e, b.done(o, err)
}

// List yields entries in key order, read from the stream's leader. keyOrPrefix is one key, a prefix that ends in a dot,
// or "" for all keys. An error ends the list.
func (b *Bucket) List(ctx context.Context, keyOrPrefix string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		o, err := b.open(ctx)
		if err != nil {
			yield(Entry{}, err)
			return
		}
		for e, err := range o.store.List(ctx, keyOrPrefix) {
			if !yield(e, b.done(o, err)) {
				return
			}
		}
	}
}

// Heads returns the same entries as List without reading their values.
func (b *Bucket) Heads(ctx context.Context, keyOrPrefix string) ([]Entry, error) {
	o, err := b.open(ctx)
	if err != nil {
		return nil, err
	}
	entries, err := o.store.Heads(ctx, keyOrPrefix)
	return entries, b.done(o, err)
}

// Create writes a key that is absent or deleted. It returns [ErrConflict] if the key exists.
func (b *Bucket) Create(ctx context.Context, key string, value []byte) (uint64, error) {
	return b.Update(ctx, key, value, 0)
}

// Put writes a key unconditionally.
func (b *Bucket) Put(ctx context.Context, key string, value []byte) (uint64, error) {
	w := Write{Key: key, Value: value}
	return b.record(ctx, w, func(s *natskv.Store) (uint64, error) { return s.Put(ctx, key, value) })
}

// Update writes a key if it is at revision rev, and otherwise returns [ErrConflict]. With revision 0 it is equivalent
// to Create.
func (b *Bucket) Update(ctx context.Context, key string, value []byte, rev uint64) (uint64, error) {
	w := Write{Key: key, Value: value, Expect: &rev}
	return b.record(ctx, w, func(s *natskv.Store) (uint64, error) { return b.swap(ctx, s, w) })
}

// Delete deletes a key unconditionally. It is not an error if the key is absent.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	w := Write{Key: key, Delete: true}
	_, err := b.record(ctx, w, func(s *natskv.Store) (uint64, error) { return s.Delete(ctx, key) })
	return err
}

// DeleteAt deletes a key if it is at revision rev, and otherwise returns [ErrConflict].
func (b *Bucket) DeleteAt(ctx context.Context, key string, rev uint64) error {
	if rev == 0 { // always a conflict, whereas a fenced batch would take it for "absent"
		ctx = WithoutLeader(ctx)
	}
	w := Write{Key: key, Delete: true, Expect: &rev}
	_, err := b.record(ctx, w, func(s *natskv.Store) (uint64, error) { return b.swap(ctx, s, w) })
	return err
}

// record commits one write of a key that is not reserved.
func (b *Bucket) record(ctx context.Context, w Write, unfenced func(*natskv.Store) (uint64, error)) (uint64, error) {
	if natskv.Reserved(w.Key) {
		return 0, &natskv.Error{Op: "write", Bucket: b.name, Key: w.Key, Err: ErrReserved}
	}
	fault.Point(ctx, fault.Write)
	return b.commit(ctx, []Write{w}, unfenced)
}

func (b *Bucket) write(ctx context.Context, do func(*natskv.Store) (uint64, error)) (uint64, error) {
	o, err := b.open(ctx)
	if err != nil {
		return 0, err
	}
	rev, err := do(o.store)
	return rev, b.done(o, err)
}
