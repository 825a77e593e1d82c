package index

import (
	"context"
	"errors"

	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// ErrOccupied refuses to import a version of a key that has another history. Nothing was changed.
var ErrOccupied = errors.New("index: the key has another latest version")

// ReadOnly returns the indexes in a copy of Bucket. page returns the value of a KV key, or kvstore.ErrNotFound.
func ReadOnly(page func(key string) ([]byte, error)) *Index { return New(readOnlyKV(page), Options{}) }

// readOnlyKV is a KV that supports only GetShared.
type readOnlyKV func(key string) ([]byte, error)

func (kv readOnlyKV) GetShared(_ context.Context, key string) (kvstore.Entry, error) {
	value, err := kv(key)
	return kvstore.Entry{Key: key, Value: value, Rev: 1}, err
}

func (readOnlyKV) Heads(context.Context, string) ([]kvstore.Entry, error) {
	return nil, errors.ErrUnsupported
}

func (readOnlyKV) Update(context.Context, string, []byte, uint64) (uint64, error) {
	return 0, errors.ErrUnsupported
}

func (readOnlyKV) Batch(context.Context, []kvstore.Write) (uint64, error) {
	return 0, errors.ErrUnsupported
}

func (readOnlyKV) Delete(context.Context, string) error           { return errors.ErrUnsupported }
func (readOnlyKV) DeleteAt(context.Context, string, uint64) error { return errors.ErrUnsupported }
func (readOnlyKV) Barrier(context.Context) (uint64, error)        { return 0, errors.ErrUnsupported }

// Exported is a version on its way to another bucket, where it keeps its ID and its time. The caller may change its
// attributes and the blobs of its parts.
type Exported struct {
	Object
	row version
	// latest is the stamp of the key's latest version.
	latest string
}

// Versions visits the versions and delete markers of the keys with a prefix, without their parts.
func (x *Index) Versions(ctx context.Context, bucket, prefix string, visit func(Object) error) error {
	c := x.scan(bucket, rowPrefix(versionRows, prefix))
	previous := ""
	for row, ok := c.next(ctx); ok; row, ok = c.next(ctx) {
		v, err := decodeVersion(row)
		if err != nil {
			return err
		}
		v.Latest = v.Key != previous
		previous = v.Key
		if err := visit(*v.summary()); err != nil {
			return err
		}
	}
	return c.err
}

// Export visits the versions of a key in a ReadOnly index, from the newest to the oldest. Importing them in that order
// never makes an old version the current one.
func (x *Index) Export(ctx context.Context, bucket, key string, visit func(*Exported) error) error {
	c := x.scan(bucket, rowsOf(versionRows, key))
	latest := ""
	for row, ok := c.next(ctx); ok; row, ok = c.next(ctx) {
		v, err := decodeVersion(row)
		if err != nil {
			return err
		}
		if v.Latest = latest == ""; v.Latest {
			latest = v.stamp
		}
		e := &Exported{Object: v.Object, row: *v, latest: latest}
		if v.manifest != "" {
			err = x.trees.View(ctx, bucket, func(tx *btree.Tx) (err error) {
				e.Parts, err = readParts(tx, v)
				return err
			})
		}
		if err == nil {
			err = visit(e)
		}
		if err != nil {
			return err
		}
	}
	return c.err
}

// Has reports whether a bucket has an exported version, or returns ErrOccupied.
func (x *Index) Has(ctx context.Context, bucket string, e *Exported) (found bool, err error) {
	err = x.trees.View(ctx, bucket, func(tx *btree.Tx) error {
		_, found = tx.Get(e.row.rowKey())
		latest, err := latestVersion(tx, e.Key)
		if err == nil && latest != nil && latest.stamp != e.latest {
			return ErrOccupied
		}
		return err
	})
	return found, err
}

// Import adds an exported version that the bucket lacks, without an event. It never changes the current version of an
// existing key.
func (x *Index) Import(ctx context.Context, bucket string, e *Exported) error {
	proposed := false
	return x.trees.Update(ctx, bucket, rowsOf(versionRows, e.Key), func(tx *btree.Tx) error {
		latest, err := latestVersion(tx, e.Key)
		if err != nil {
			return err
		}
		_, exists := tx.Get(e.row.rowKey())
		if exists && proposed { // a run that was reported as rejected is stored
			return nil
		}
		begins := latest == nil && e.Latest
		continues := latest != nil && latest.stamp == e.latest && !exists
		if !begins && !continues {
			return ErrOccupied
		}
		proposed = true
		v := e.row
		v.Object = e.Object
		v.imported = true
		v.manifest = ""
		v.chunks = 0
		return putVersion(tx, v)
	})
}
