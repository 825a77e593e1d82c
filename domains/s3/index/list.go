package index

import (
	"context"
	"errors"
	"strings"

	"github.com/mulgadc/spinifex/foundation/state/btree"
)

// List returns a page of the latest versions that are not delete markers.
func (x *Index) List(ctx context.Context, bucket string, q Query) (Page[Object], error) {
	c := x.start(bucket, versionRows, q, "")
	return fill(ctx, c, versionRows, q, func(row btree.Row) (*Object, string, error) {
		v, err := decodeVersion(row)
		c.seek(past(rowsOf(versionRows, v.Key)))
		if err != nil || v.DeleteMarker {
			return nil, "", err
		}
		v.Latest = true
		return v.summary(), "", nil
	})
}

// ListVersions returns a page of all versions and delete markers, those of a key from the newest to the oldest.
func (x *Index) ListVersions(ctx context.Context, bucket string, q Query) (Page[Object], error) {
	var from, previous string
	if q.AfterID != "" {
		err := x.trees.View(ctx, bucket, func(tx *btree.Tx) (err error) {
			if from, err = afterVersion(tx, q.After, q.AfterID); err != nil {
				return err
			}
			previous = ""
			if _, newer := tx.First(rowsOf(versionRows, q.After), from); newer {
				previous = q.After
			}
			return nil
		})
		if err != nil {
			return Page[Object]{}, err
		}
	}
	c := x.start(bucket, versionRows, q, from)
	return fill(ctx, c, versionRows, q, func(row btree.Row) (*Object, string, error) {
		v, err := decodeVersion(row)
		v.Latest, previous = v.Key != previous, v.Key
		if q.OpaqueNextID {
			return v.summary(), stampID(v.stamp), err
		}
		return v.summary(), v.VersionID, err
	})
}

// afterVersion returns where the rows begin that follow a version, which clients often delete before they go on.
func afterVersion(tx *btree.Tx, key, id string) (string, error) {
	if stamp, ok := parseStamp(id); ok {
		return past(rowsOf(versionRows, key) + stamp), nil
	}
	null, err := findVersion(tx, key, id)
	if err != nil || null == nil {
		return rowsOf(versionRows, key), err // its place is unknown: better to repeat versions than to miss some
	}
	return past(null.rowKey()), nil
}

// ListUploads returns a page of the uploads in progress, those of a key from the oldest to the newest. An AfterID that
// no upload can have, or that of another key's upload, is ErrNoUpload.
func (x *Index) ListUploads(ctx context.Context, bucket string, q Query) (Page[Upload], error) {
	var from string
	if q.AfterID != "" {
		row, err := uploadKey(q.After, q.AfterID)
		if err == nil {
			err = x.checkUploadMarker(ctx, bucket, row)
		}
		if err != nil {
			return Page[Upload]{}, err
		}
		from = past(row)
	}
	c := x.start(bucket, uploadRows, q, from)
	return fill(ctx, c, uploadRows, q, func(row btree.Row) (*Upload, string, error) {
		own := uploadOf(row.Key)
		c.seek(past(own))
		if own != row.Key {
			return nil, "", nil // a part of an upload that has ended
		}
		u, err := decodeUpload(row)
		return &u.Upload, u.ID, err
	})
}

// checkUploadMarker refuses a marker whose ID belongs to an upload of another key. A marker whose upload has ended
// stays valid, because clients abort uploads while they page. The search costs at most one page of a listing.
func (x *Index) checkUploadMarker(ctx context.Context, bucket, marker string) error {
	const mostSearched = 1000
	if _, err := x.viewUpload(ctx, bucket, marker); !errors.Is(err, ErrNoUpload) {
		return err
	}
	_, stamp := splitRow(marker)
	c := x.scan(bucket, uploadRows)
	for range mostSearched {
		row, ok := c.next(ctx)
		if !ok {
			break
		}
		other := uploadOf(row.Key)
		if other != marker && strings.HasSuffix(other, stamp) {
			return ErrNoUpload
		}
		c.seek(past(other))
	}
	return c.err
}

// commonPrefix returns the common prefix that a key is rolled up into; "" if it is listed itself.
func (q Query) commonPrefix(key string) string {
	rest, ok := strings.CutPrefix(key, q.Prefix)
	if i := strings.Index(rest, q.Delimiter); ok && q.Delimiter != "" && i >= 0 {
		return key[:len(q.Prefix)+i+len(q.Delimiter)]
	}
	return ""
}

// start returns a cursor at the beginning of a page. from, if set, is that place among the rows of the key q.After.
func (x *Index) start(bucket, kind string, q Query, from string) *cursor {
	c := x.scan(bucket, rowPrefix(kind, q.Prefix))
	switch common := q.commonPrefix(q.After); {
	case common != "": // it does not sort after the marker, so it belongs to an earlier page
		c.seek(past(rowPrefix(kind, common)))
	case from != "":
		c.seek(from)
	case q.After != "":
		c.seek(past(rowsOf(kind, q.After)))
	}
	return c
}

// fill reads a page. item turns a row into an item and its ID, or into nil if the row is not listed.
func fill[T any](ctx context.Context, c *cursor, kind string, q Query,
	item func(btree.Row) (*T, string, error)) (page Page[T], err error) {
	var last, lastID string
	for {
		row, ok := c.next(ctx)
		if !ok || q.Limit <= 0 {
			return page, c.err
		}
		it, id, err := item(row)
		if err != nil {
			return page, err
		}
		if it == nil {
			continue
		}
		if len(page.Items)+len(page.Prefixes) == q.Limit {
			page.Truncated, page.Next, page.NextID = true, last, lastID
			return page, nil
		}
		key, _ := splitRow(row.Key)
		if common := q.commonPrefix(key); common != "" {
			page.Prefixes, last, lastID = append(page.Prefixes, common), common, ""
			c.seek(past(rowPrefix(kind, common)))
		} else {
			page.Items, last, lastID = append(page.Items, *it), key, id
		}
	}
}
