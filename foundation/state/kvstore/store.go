package kvstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"
)

// updateTries bounds how often Update computes a record anew because another writer came first.
const updateTries = 32

// Store keeps records of one type as JSON objects in a bucket.
//
// Updates preserve JSON fields that T does not know, such as those written by a newer release. This applies to the
// record, to nested objects, and to list elements that the update leaves unchanged. Reads and writes fail with
// [ErrNewerVersion] if the record's "version" field is higher than the store's version.
type Store[T any] struct{ records records }

// records is a Store without its type, and has all of its logic. The compiler generates the methods of a generic type,
// including promoted ones, for each type of record in each package that can reach it. So Store does not embed records.
type records struct {
	bucket *Bucket
	codec  *Codec
	shared shared
}

// Record is one record of a list.
type Record[T any] struct {
	Key   string
	Value *T
	// Rev is the record's revision, and Created the server's time of the write.
	Rev     uint64
	Created time.Time
}

// NewStore returns a store for records of struct type T with the given major version. It does no I/O.
func NewStore[T any](b *Bucket, version int) *Store[T] {
	return &Store[T]{records{bucket: b, codec: NewCodec((*T)(nil), version)}}
}

// Bucket returns the bucket of the records.
func (s *Store[T]) Bucket() *Bucket { return s.records.bucket }

// Get returns the record for a key and its revision, or [ErrNotFound].
func (s *Store[T]) Get(ctx context.Context, key string) (*T, uint64, error) {
	v, rev, err := s.records.get(ctx, key)
	record, _ := v.(*T)
	return record, rev, err
}

func (r *records) get(ctx context.Context, key string) (any, uint64, error) {
	e, err := r.bucket.GetShared(ctx, key)
	if err != nil {
		return nil, 0, err
	}
	v, err := r.decodeAt(key, e.Value)
	return v, e.Rev, err
}

// Create writes a new record. It returns [ErrConflict] if the key exists.
func (s *Store[T]) Create(ctx context.Context, key string, v *T) (uint64, error) {
	return s.records.create(ctx, key, v)
}

func (r *records) create(ctx context.Context, key string, v any) (uint64, error) {
	value, err := r.codec.EncodeOver(nil, v)
	if err != nil {
		return 0, fmt.Errorf("create %s %s: %w", r.bucket.name, key, err)
	}
	return r.bucket.Create(ctx, key, value)
}

// Update reads a record, calls change to modify it, and writes it back by compare-and-swap, retrying if another writer
// got there first. It returns the record and its revision. If change fails, Update writes nothing and returns that
// error unwrapped. It also writes nothing if the record is unchanged. change may be called several times and must have
// no side effects.
func (s *Store[T]) Update(ctx context.Context, key string, change func(*T) error) (*T, uint64, error) {
	v, rev, err := s.records.update(ctx, key, func(v any) error { return change(v.(*T)) })
	record, _ := v.(*T)
	return record, rev, err
}

func (r *records) update(ctx context.Context, key string, change func(any) error) (any, uint64, error) {
	var err error
	for range updateTries {
		var e Entry
		if e, err = r.bucket.Get(ctx, key); err != nil {
			return nil, 0, err
		}
		v, derr := r.decodeAt(key, e.Value)
		if derr != nil {
			return nil, 0, derr
		}
		if err := change(v); err != nil {
			return nil, 0, err
		}
		value, eerr := r.codec.EncodeOver(e.Value, v)
		if eerr != nil {
			return nil, 0, fmt.Errorf("update %s %s: %w", r.bucket.name, key, eerr)
		}
		if bytes.Equal(value, e.Value) {
			return v, e.Rev, nil
		}
		var rev uint64
		if rev, err = r.bucket.Update(ctx, key, value, e.Rev); err == nil {
			return v, rev, nil
		}
		if !errors.Is(err, ErrConflict) {
			return nil, 0, err
		}
		if perr := pause(ctx); perr != nil {
			return nil, 0, err
		}
	}
	return nil, 0, fmt.Errorf("update %s %s: %d tries: %w", r.bucket.name, key, updateTries, err)
}

// Delete deletes a record whatever it holds; one that is absent is no error.
func (s *Store[T]) Delete(ctx context.Context, key string) error {
	return s.records.bucket.Delete(ctx, key)
}

// DeleteAt deletes a record that is at revision rev, else it is ErrConflict.
func (s *Store[T]) DeleteAt(ctx context.Context, key string, rev uint64) error {
	return s.records.bucket.DeleteAt(ctx, key, rev)
}

// List yields records in key order. prefix ends in a dot, or is "" for all records. A record that cannot be decoded is
// yielded with its key and an error, and the list continues. An error without a key ends the list, which is then
// incomplete.
func (s *Store[T]) List(ctx context.Context, prefix string) iter.Seq2[Record[T], error] {
	return typed[T](s.records.list(ctx, prefix, false))
}

// ListShared is like List, but caches decoded records and shares them between callers, who must not modify them. A
// record is decoded again only if it has changed since it was last listed.
func (s *Store[T]) ListShared(ctx context.Context, prefix string) iter.Seq2[Record[T], error] {
	return typed[T](s.records.list(ctx, prefix, true))
}

// ListLight is like ListShared for large records. It reads only the records that have changed since they were last
// listed, and calls lighten to strip each one before caching it. Do not use both ListShared and ListLight on one Store.
func (s *Store[T]) ListLight(ctx context.Context, prefix string, lighten func(*T)) iter.Seq2[Record[T], error] {
	return typed[T](s.records.listLight(ctx, prefix, func(v any) { lighten(v.(*T)) }))
}

// listing passes entries to yield, each with its decoded record or an error.
type listing func(yield func(Entry, any, error) bool)

// typed converts a listing to records of type T. Inlining would copy its closures into every caller.
//
//go:noinline
func typed[T any](list listing) iter.Seq2[Record[T], error] {
	return func(yield func(Record[T], error) bool) {
		list(func(e Entry, v any, err error) bool {
			record, _ := v.(*T)
			return yield(Record[T]{Key: e.Key, Value: record, Rev: e.Rev, Created: e.Created}, err)
		})
	}
}

// list implements List, and ListShared if cached is true. It is not inlined, for the same reason as typed.
//
//go:noinline
func (r *records) list(ctx context.Context, prefix string, cached bool) listing {
	return func(yield func(Entry, any, error) bool) {
		decode := r.decodeEntry
		if cached {
			decode = r.decodeOnce
		}
		for e, err := range r.bucket.List(ctx, prefix) {
			if err != nil {
				yield(Entry{}, nil, err)
				return
			}
			v, err := decode(e)
			if !yield(e, v, err) {
				return
			}
		}
	}
}

// listLight implements ListLight.
//
//go:noinline
func (r *records) listLight(ctx context.Context, prefix string, lighten func(any)) listing {
	return func(yield func(Entry, any, error) bool) {
		heads, err := r.bucket.Heads(ctx, prefix)
		if err != nil {
			yield(Entry{}, nil, err)
			return
		}
		for _, e := range heads {
			v, err := r.getLight(ctx, e, lighten)
			if !errors.Is(err, ErrNotFound) && !yield(e, v, err) {
				return
			}
		}
	}
}

// getLight returns the cached record for a head, or else reads, strips and caches it.
func (r *records) getLight(ctx context.Context, head Entry, lighten func(any)) (any, error) {
	if v := r.shared.get(head); v != nil {
		return v, nil
	}
	v, rev, err := r.get(ctx, head.Key)
	if err != nil {
		return nil, err
	}
	lighten(v)
	if rev == head.Rev {
		r.shared.keep(head, v)
	}
	return v, nil
}

func (r *records) decodeEntry(e Entry) (any, error) { return r.decodeAt(e.Key, e.Value) }

func (r *records) decodeOnce(e Entry) (any, error) {
	if v := r.shared.get(e); v != nil {
		return v, nil
	}
	v, err := r.decodeAt(e.Key, e.Value)
	if err == nil {
		r.shared.keep(e, v)
	}
	return v, err
}

func (r *records) decodeAt(key string, value []byte) (any, error) {
	v, err := r.codec.Decode(value)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", r.bucket.name, key, err)
	}
	return v, nil
}

// Encode returns the stored form of a new record, for writing through a [Fence] or a batch.
func (s *Store[T]) Encode(v *T) ([]byte, error) { return s.records.codec.EncodeOver(nil, v) }

// EncodeOver returns the stored form of a record that replaces old, preserving the fields of old that T does not know.
// old may be nil.
func (s *Store[T]) EncodeOver(old []byte, v *T) ([]byte, error) {
	return s.records.codec.EncodeOver(old, v)
}

// Decode decodes a stored record. It returns [ErrNewerVersion] if the record's version is too high.
func (s *Store[T]) Decode(value []byte) (*T, error) {
	v, err := s.records.codec.Decode(value)
	record, _ := v.(*T)
	return record, err
}
