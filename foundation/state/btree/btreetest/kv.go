// Package btreetest has a KV bucket in memory, for tests that make too many writes for a server or need to step in
// between two requests.
package btreetest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// Counts are the requests that a KV has served. Batches are among the Writes.
type Counts struct{ Reads, Writes, Batches int }

// KV is a client of a bucket in memory. Its methods are those of *kvstore.Bucket.
type KV struct {
	*bucket
	// Before, if set, is called before every read and write of this client. An error fails the request.
	Before func(write bool) error
	// rejection is set by RejectStoredWrite, and protected by mu.
	rejection error
}

type bucket struct {
	mu      sync.Mutex
	entries map[string]kvstore.Entry
	rev     uint64
	counts  Counts
}

// New returns the client of an empty bucket.
func New() *KV { return &KV{bucket: &bucket{entries: map[string]kvstore.Entry{}}} }

// Client returns another client of the same bucket.
func (kv *KV) Client() *KV { return &KV{bucket: kv.bucket} }

// RejectStoredWrite makes the next write that this client stores return err, as if a deposed leader responded first.
func (kv *KV) RejectStoredWrite(err error) {
	kv.mu.Lock()
	defer kv.mu.Unlock()
	kv.rejection = err
}

// Count returns the requests of all clients since the last call.
func (kv *KV) Count() (c Counts) {
	kv.mu.Lock()
	defer kv.mu.Unlock()
	c, kv.counts = kv.counts, Counts{}
	return c
}

// Len returns the number of keys.
func (kv *KV) Len() int {
	kv.mu.Lock()
	defer kv.mu.Unlock()
	return len(kv.entries)
}

func (kv *KV) admit(ctx context.Context, write bool) error {
	if kv.Before != nil {
		if err := kv.Before(write); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Get reads a key.
func (kv *KV) Get(ctx context.Context, key string) (kvstore.Entry, error) {
	if err := kv.admit(ctx, false); err != nil {
		return kvstore.Entry{}, err
	}
	kv.mu.Lock()
	defer kv.mu.Unlock()
	kv.counts.Reads++
	if e, ok := kv.entries[key]; ok {
		return e, nil
	}
	return kvstore.Entry{}, kvstore.ErrNotFound
}

// GetShared is Get.
func (kv *KV) GetShared(ctx context.Context, key string) (kvstore.Entry, error) {
	return kv.Get(ctx, key)
}

// Heads lists the keys with a prefix.
func (kv *KV) Heads(ctx context.Context, prefix string) (heads []kvstore.Entry, err error) {
	if err := kv.admit(ctx, false); err != nil {
		return nil, err
	}
	kv.mu.Lock()
	defer kv.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(kv.entries)) {
		if strings.HasPrefix(key, prefix) {
			heads = append(heads, kvstore.Entry{Key: key, Rev: kv.entries[key].Rev})
		}
	}
	return heads, nil
}

// Update writes a key that is at a revision.
func (kv *KV) Update(ctx context.Context, key string, value []byte, rev uint64) (uint64, error) {
	return kv.Batch(ctx, []kvstore.Write{{Key: key, Value: value, Expect: &rev}})
}

// Delete deletes a key.
func (kv *KV) Delete(ctx context.Context, key string) error {
	_, err := kv.Batch(ctx, []kvstore.Write{{Key: key, Delete: true}})
	return err
}

// DeleteAt deletes a key that is at a revision.
func (kv *KV) DeleteAt(ctx context.Context, key string, rev uint64) error {
	_, err := kv.Batch(ctx, []kvstore.Write{{Key: key, Delete: true, Expect: &rev}})
	return err
}

// Barrier is a write of nothing.
func (kv *KV) Barrier(ctx context.Context) (uint64, error) { return kv.Batch(ctx, nil) }

// Batch makes all writes or none.
func (kv *KV) Batch(ctx context.Context, writes []kvstore.Write) (uint64, error) {
	if err := kv.admit(ctx, true); err != nil {
		return 0, err
	}
	if len(writes) > kvstore.MaxWrites {
		return 0, fmt.Errorf("a batch of %d writes", len(writes))
	}
	kv.mu.Lock()
	defer kv.mu.Unlock()
	if kv.counts.Writes++; len(writes) > 1 {
		kv.counts.Batches++
	}
	for _, w := range writes {
		if w.Expect != nil && *w.Expect != kv.entries[w.Key].Rev {
			return 0, kvstore.ErrConflict
		}
	}
	for _, w := range writes {
		kv.rev++
		if kv.entries[w.Key] = (kvstore.Entry{Key: w.Key, Value: w.Value, Rev: kv.rev}); w.Delete {
			delete(kv.entries, w.Key)
		}
	}
	if err := kv.rejection; err != nil && len(writes) > 0 {
		kv.rejection = nil
		return 0, err
	}
	return kv.rev, nil
}
