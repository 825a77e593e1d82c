package index

import (
	"context"
	"errors"
)

// Reference is a part with the object or upload that it belongs to.
type Reference struct {
	// Key is empty for a part of an upload in progress.
	Key, VersionID string
	// Part has its ETag, also if it is the only one of a plain put.
	Part
}

// References calls visit for the parts of a bucket's objects and uploads. Unlike Blobs it says whose they are, and may
// miss those that change meanwhile. A bucket that does not exist has none.
func (x *Index) References(ctx context.Context, bucket string, visit func(Reference)) error {
	exists, err := x.trees.Exists(ctx, bucket) // a scan could get by with a cached root
	if err != nil || !exists {
		return err
	}
	err = x.uploadedParts(ctx, bucket, func(parts ...Part) {
		for _, p := range parts {
			visit(Reference{Part: p})
		}
	})
	if err == nil {
		err = x.versionReferences(ctx, bucket, visit)
	}
	if errors.Is(err, ErrNoBucket) {
		return nil
	}
	return err
}

func (x *Index) versionReferences(ctx context.Context, bucket string, visit func(Reference)) error {
	c := x.scan(bucket, versionRows)
	for row, ok := c.next(ctx); ok; row, ok = c.next(ctx) {
		v, err := decodeVersion(row)
		if err != nil {
			return err
		}
		o := v.Object
		if v.manifest != "" { // its parts are in rows of their own
			o, err = x.Get(ctx, bucket, v.Key, v.VersionID)
		}
		if errors.Is(err, ErrNoKey) || errors.Is(err, ErrNoVersion) {
			continue
		}
		if err != nil {
			return err
		}
		for _, p := range o.Parts {
			if p.Number == 0 {
				p.ETag = o.ETag
			}
			visit(Reference{Key: o.Key, VersionID: o.VersionID, Part: p})
		}
	}
	return c.err
}
