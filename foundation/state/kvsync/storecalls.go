package kvsync

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// readResult is the result of loading a key.
type readResult struct {
	rec         record
	rev         uint64
	absent      bool
	undecodable bool  // the key has a value that is not a record
	err         error // the store could not be read
}

// load reads key. It returns when ctx ends even if the store does not.
func load(ctx context.Context, store KVStore, key string) readResult {
	type entry struct {
		value []byte
		rev   uint64
	}
	a, err := bounded(ctx, store, func() (entry, error) {
		v, rev, err := store.Load(ctx, key)
		return entry{v, rev}, err
	})
	switch {
	case errors.Is(err, ErrNotFound):
		return readResult{absent: true}
	case err != nil:
		return readResult{err: unavailable(err)}
	}
	rec, err := decodeRecord(a.value)
	return readResult{rec: rec, rev: a.rev, undecodable: err != nil}
}

// writeResult is the result of a compare-and-swap, which is applied, rejected, not sent or unknown.
type writeResult struct {
	applied bool
	rev     uint64  // the new revision, if applied
	sent    instant // taken before the request was sent
	// unknown means that the write may still be applied, until another write changes the key's revision.
	unknown bool
	read    *readResult // the read that followed a rejection or an unknown outcome
	err     error       // nil if the write was applied or rejected
}

// cause returns the error of the write, or else that of the read after it.
func (o writeResult) cause() error {
	if o.err == nil && o.read != nil {
		return o.read.err
	}
	return o.err
}

// swap writes rec if the key is at rev. After a rejection or a lost response, it reads the key and recognizes its own
// write by the nonce.
func swap(ctx context.Context, store KVStore, key string, rec record, rev uint64) writeResult {
	value, err := rec.encode()
	if err != nil {
		return writeResult{err: err}
	}
	o := writeResult{sent: readClock()}
	newRev, err := bounded(ctx, store, func() (uint64, error) { return store.CompareAndSwap(ctx, key, value, rev) })
	switch {
	case err == nil:
		o.applied, o.rev = true, newRev
		return o
	case errors.Is(err, ErrStoreRegressed):
		o.err = err
		return o
	case errors.Is(err, ErrRevisionMismatch):
	case errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrUnknownOutcome):
		o.err = err
		return o
	default:
		o.unknown, o.err = true, fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	read := load(ctx, store, key)
	o.read = &read
	switch {
	case read.err == nil && !read.absent && !read.undecodable && read.rec.Nonce == rec.Nonce:
		// This can also follow a rejection, if the store retried internally and rejected the duplicate.
		return writeResult{applied: true, rev: read.rev, sent: o.sent}
	case o.unknown && rev > 0 && read.err == nil && !read.absent && read.rev > rev:
		// The key is past the expected revision, so the write can never be applied. That is not true of a create (rev
		// 0), which matches again after the next delete.
		o.unknown, o.err = false, nil
	}
	return o
}

// remove deletes key at rev, with the errors of CompareAndDelete.
func remove(ctx context.Context, store KVStore, key string, rev uint64) error {
	_, err := bounded(ctx, store, func() (struct{}, error) { return struct{}{}, store.CompareAndDelete(ctx, key, rev) })
	return err
}

// bounded calls f, and returns when ctx ends even if f does not: a stuck store must not block the lease. The goroutine
// of an abandoned call ends when the store returns.
func bounded[T any](ctx context.Context, store KVStore, f func() (T, error)) (T, error) {
	type result struct {
		v   T
		err error
	}
	var zero T
	if err := context.Cause(ctx); err != nil {
		return zero, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if _, ok := store.(Bounded); ok || ctx.Done() == nil {
		v, err := f()
		if err != nil && ctx.Err() != nil && !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrRevisionMismatch) &&
			!errors.Is(err, ErrNotFound) && !errors.Is(err, ErrStoreRegressed) {
			err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
		}
		return v, err
	}
	done := make(chan result, 1)
	go func() {
		v, err := f()
		done <- result{v, err}
	}()
	select {
	case r := <-done:
		return r.v, r.err
	case <-ctx.Done():
		select {
		case r := <-done:
			return r.v, r.err
		default:
		}
		return zero, fmt.Errorf("%w: %w", ErrUnknownOutcome, context.Cause(ctx))
	}
}

// unavailable wraps the error of a failed call so that it matches ErrUnavailable.
func unavailable(err error) error {
	if errors.Is(err, ErrUnavailable) || errors.Is(err, ErrStoreRegressed) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// processIncarnation identifies this process to stores without an Identity.
var processIncarnation = sync.OnceValue(newNonce)

func incarnationOf(store KVStore) string {
	if id, ok := store.(Identity); ok {
		if inc := id.Incarnation(); inc != "" {
			return inc
		}
	}
	return processIncarnation()
}

// provenDead reports whether an incarnation belongs to another process that has certainly exited.
func provenDead(store KVStore, incarnation string) bool {
	id, ok := store.(Identity)
	return ok && incarnation != "" && incarnation != id.Incarnation() && id.ProvenDead(incarnation)
}

func emit(store KVStore, e Event) {
	if r, ok := store.(Recorder); ok {
		r.Record(e)
	}
}
