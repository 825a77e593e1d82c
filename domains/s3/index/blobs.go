package index

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/btree"
)

// Blobs calls named for the blobs of all buckets, for some more than once. Unless it fails, it reports every blob that
// the index names from the start of the call to its end. On its way it deletes what crashes have left in the index.
func (x *Index) Blobs(ctx context.Context, named func(blob string)) error {
	buckets, err := x.trees.Trees(ctx)
	if err != nil {
		return err
	}
	report := func(parts ...Part) {
		for _, blob := range blobsOf(parts) {
			named(blob)
		}
	}
	for _, bucket := range buckets {
		exists, err := x.trees.Exists(ctx, bucket) // a scan could get by with a cached root
		if err == nil && !exists {
			err = ErrNoBucket
		}
		// Uploads come first: Complete moves blobs from them to objects, which must not be a move behind the scan.
		if err == nil {
			err = x.uploadedParts(ctx, bucket, report)
		}
		if err == nil {
			err = eachRow(ctx, x.scan(bucket, versionRows), decodeVersion, func(v *version) { report(v.Parts...) })
		}
		if err == nil {
			err = eachRow(ctx, x.scan(bucket, manifestRows), decode[[]Part], func(chunk []Part) { report(chunk...) })
		}
		if errors.Is(err, ErrNoBucket) {
			err = x.trees.Purge(ctx, bucket)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func eachRow[T any](ctx context.Context, c *cursor, decode func(btree.Row) (T, error), visit func(T)) error {
	for row, ok := c.next(ctx); ok; row, ok = c.next(ctx) {
		v, err := decode(row)
		if err != nil {
			return err
		}
		visit(v)
	}
	return c.err
}

// uploadedParts reports the parts of the uploads in progress, and clears away those of uploads that have ended.
func (x *Index) uploadedParts(ctx context.Context, bucket string, report func(...Part)) error {
	c, live := x.scan(bucket, uploadRows), ""
	for row, ok := c.next(ctx); ok; row, ok = c.next(ctx) {
		upload := uploadOf(row.Key)
		if upload == row.Key {
			live = upload
			continue
		}
		if upload != live { // it has ended, or started after the scan passed its place
			_, err := x.viewUpload(ctx, bucket, upload)
			if errors.Is(err, ErrNoUpload) {
				_, err = x.clearParts(ctx, bucket, upload)
			}
			if err != nil {
				return err
			}
			c.seek(past(upload))
			continue
		}
		p, err := decode[Part](row)
		if err != nil {
			return err
		}
		report(p)
	}
	return c.err
}

// UnusedSince returns the blobs that a write has freed, except those of the key's uploads, of its versions written
// since a time, and of the freed version if a restore has imported it again.
func (x *Index) UnusedSince(ctx context.Context, bucket, key string, since time.Time, r Result) ([]string, error) {
	unused := slices.Clone(r.Freed)
	keep := func(parts ...Part) { unused = unusedBy(parts, unused) }
	err := x.partsOfUploads(ctx, bucket, key, keep) // first, because Complete moves parts to a version
	if err == nil {
		err = x.partsOfVersions(ctx, bucket, key, since, keep)
	}
	if err == nil && r.FreedImport != "" {
		var o Object
		o, err = x.Get(ctx, bucket, key, r.FreedImport)
		keep(o.Parts...)
	}
	if err != nil && !errors.Is(err, ErrNoBucket) && !errors.Is(err, ErrNoKey) && !errors.Is(err, ErrNoVersion) {
		return nil, err
	}
	return unused, nil
}

func (x *Index) partsOfUploads(ctx context.Context, bucket, key string, report func(...Part)) error {
	c := x.scan(bucket, rowsOf(uploadRows, key))
	for row, ok := c.next(ctx); ok; row, ok = c.next(ctx) {
		if uploadOf(row.Key) == row.Key {
			continue
		}
		p, err := decode[Part](row)
		if err != nil {
			return err
		}
		report(p)
	}
	return c.err
}

func (x *Index) partsOfVersions(ctx context.Context, bucket, key string, since time.Time, report func(...Part)) error {
	c := x.scan(bucket, rowsOf(versionRows, key))
	for row, ok := c.next(ctx); ok; row, ok = c.next(ctx) {
		v, err := decodeVersion(row)
		if err != nil || v.Modified.Before(since) {
			return err
		}
		err = x.trees.View(ctx, bucket, func(tx *btree.Tx) error {
			parts, err := readParts(tx, v)
			report(parts...)
			return err
		})
		if err != nil {
			return err
		}
	}
	return c.err
}
