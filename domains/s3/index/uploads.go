package index

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/btree"
)

// MaxParts is the highest part number.
const MaxParts = 10_000

var errPartReplaced = errors.New("index: a part was replaced")

// upload is the row of an Upload.
type upload struct {
	Upload
	// Replaced counts the parts that were uploaded again. It lets Complete read the parts outside of its transaction.
	Replaced int `json:"r,omitzero"`
	// Base is the currentObject of the key when the upload started; nil if an earlier release started it.
	Base *string `json:"base,omitzero"`
}

// currentObject identifies the object that a key has now; "" if it has none, or a delete marker.
func currentObject(tx *btree.Tx, key string) (string, error) {
	latest, err := latestVersion(tx, key)
	if err != nil || latest == nil || latest.DeleteMarker {
		return "", err
	}
	return stampID(latest.stamp), nil
}

func uploadKey(key, id string) (string, error) {
	stamp, ok := parseStamp(id)
	if !ok {
		return "", ErrNoUpload
	}
	return rowsOf(uploadRows, key) + stamp, nil
}

func partKey(upload string, number int) string {
	return string(binary.BigEndian.AppendUint16([]byte(upload), uint16(number)))
}

// uploadOf returns the key of an upload's row, given that or the key of one of its parts.
func uploadOf(row string) string {
	_, rest := splitRow(row)
	return row[:len(row)-len(rest)+stampLen]
}

func decodeUpload(row btree.Row) (upload, error) {
	u, err := decode[upload](row)
	key, stamp := splitRow(row.Key)
	u.Key, u.ID = key, stampID(stamp)
	return u, err
}

func readUpload(tx *btree.Tx, row string) (upload, error) {
	value, found := tx.Get(row)
	if !found {
		return upload{}, ErrNoUpload
	}
	return decodeUpload(btree.Row{Key: row, Value: value})
}

func (x *Index) viewUpload(ctx context.Context, bucket, row string) (u upload, err error) {
	err = x.trees.View(ctx, bucket, func(tx *btree.Tx) (err error) {
		u, err = readUpload(tx, row)
		return err
	})
	return u, err
}

// StartUpload records a new upload and returns it with its ID.
func (x *Index) StartUpload(ctx context.Context, bucket string, u Upload) (Upload, error) {
	now := x.opts.Now()
	stamp := newStamp(uint64(now.UnixNano()))
	u.ID, u.Initiated = stampID(stamp), now.UTC().Truncate(time.Millisecond)
	row := rowsOf(uploadRows, u.Key) + stamp
	return u, x.trees.Update(ctx, bucket, row, func(tx *btree.Tx) error {
		base, err := currentObject(tx, u.Key)
		if err != nil {
			return err
		}
		return putRow(tx, row, upload{Upload: u, Base: &base})
	})
}

// GetUpload returns an upload in progress.
func (x *Index) GetUpload(ctx context.Context, bucket, key, id string) (Upload, error) {
	row, err := uploadKey(key, id)
	if err != nil {
		return Upload{}, err
	}
	u, err := x.viewUpload(ctx, bucket, row)
	return u.Upload, err
}

// PutPart adds a part numbered 1 to MaxParts to an upload, and returns the blob of the part that it replaces, if any.
func (x *Index) PutPart(ctx context.Context, bucket, key, id string, p Part) (freed []string, err error) {
	row, err := uploadKey(key, id)
	if err != nil {
		return nil, err
	}
	own := partKey(row, p.Number)
	r, err := x.write(ctx, bucket, row, func(tx *btree.Tx) (r Result, err error) {
		u, err := readUpload(tx, row)
		if err != nil {
			return r, err
		}
		if value, found := tx.Get(own); found {
			old, err := decode[Part](btree.Row{Key: own, Value: value})
			if err != nil {
				return r, err
			}
			r.Freed = unusedBy([]Part{p}, blobsOf([]Part{old})) // an earlier run may have stored p
			u.Replaced++
			if err := putRow(tx, row, u); err != nil {
				return r, err
			}
		}
		return r, putRow(tx, own, p)
	})
	return r.Freed, err
}

// Parts returns an upload and up to limit of its parts with numbers above after, in order.
func (x *Index) Parts(ctx context.Context, bucket, key, id string, after, limit int) (Upload, []Part, error) {
	row, err := uploadKey(key, id)
	if err != nil {
		return Upload{}, nil, err
	}
	parts, err := x.scanParts(ctx, bucket, row, after, limit)
	if err != nil {
		return Upload{}, nil, err
	}
	u, err := x.viewUpload(ctx, bucket, row) // last: if it is still there, no part was being cleared away
	return u.Upload, parts, err
}

func (x *Index) scanParts(ctx context.Context, bucket, upload string, after, limit int) (parts []Part, err error) {
	c := x.scan(bucket, upload)
	c.seek(partKey(upload, min(after, MaxParts)+1))
	for len(parts) < limit {
		row, ok := c.next(ctx)
		if !ok {
			break
		}
		p, err := decode[Part](row)
		if err != nil {
			return nil, err
		}
		parts = append(parts, p)
	}
	return parts, c.err
}

// Completion describes how an upload becomes an object.
type Completion struct {
	Key, UploadID string
	Versioning    Versioning
	// Assemble makes the object from some of the upload's parts, which it gets in order. Its error is returned
	// unchanged, and the upload stays. It may be called several times.
	Assemble func(Upload, []Part) (Object, error)
	// Condition, if there is one and it holds, also requires that the key has the same object as when the upload
	// started. Otherwise the error is ErrConflict.
	Condition Condition
}

// Complete ends an upload and puts its object, atomically. Unused parts are freed. A client that did not get the answer
// may repeat the call: while the object is the key's latest version, it is returned again.
func (x *Index) Complete(ctx context.Context, bucket string, c Completion) (Result, error) {
	row, err := uploadKey(c.Key, c.UploadID)
	if err != nil {
		return Result{}, err
	}
	r, err := x.complete(ctx, bucket, row, c)
	for errors.Is(err, errPartReplaced) {
		r, err = x.complete(ctx, bucket, row, c)
	}
	if errors.Is(err, ErrNoUpload) {
		return x.completed(ctx, bucket, c)
	}
	if err != nil {
		return Result{}, err
	}
	cleared, _ := x.clearParts(ctx, bucket, row) // the object exists; Blobs clears what is left
	r.Freed = append(r.Freed, unusedBy(r.Object.Parts, cleared)...)
	return r, nil
}

func (x *Index) complete(ctx context.Context, bucket, row string, c Completion) (Result, error) {
	before, err := x.viewUpload(ctx, bucket, row)
	if err != nil {
		return Result{}, err
	}
	parts, err := x.scanParts(ctx, bucket, row, 0, MaxParts)
	if err != nil {
		return Result{}, err
	}
	o, refusal := c.Assemble(before.Upload, parts)
	o.Key = c.Key
	return x.write(ctx, bucket, row, func(tx *btree.Tx) (Result, error) {
		switch u, err := readUpload(tx, row); {
		case err != nil:
			return Result{}, err
		case u.Replaced != before.Replaced:
			return Result{}, errPartReplaced
		case refusal != nil:
			return Result{}, refusal
		}
		condition, err := c.conditionSince(tx, before.Base)
		if err != nil {
			return Result{}, err
		}
		tx.Delete(row)
		return x.addVersion(tx, c.Versioning, version{Object: o, upload: before.ID}, condition)
	})
}

// conditionSince returns the Condition, extended to fail if the key's object is no longer base.
func (c Completion) conditionSince(tx *btree.Tx, base *string) (Condition, error) {
	if c.Condition == nil || base == nil {
		return c.Condition, nil
	}
	current, err := currentObject(tx, c.Key)
	if err != nil || current == *base {
		return c.Condition, err
	}
	return func(latest *Object) error {
		if err := c.Condition(latest); err != nil {
			return err
		}
		return ErrConflict
	}, nil
}

// completed answers a repeated Complete.
func (x *Index) completed(ctx context.Context, bucket string, c Completion) (r Result, err error) {
	err = x.trees.View(ctx, bucket, func(tx *btree.Tx) error {
		v, err := latestVersion(tx, c.Key)
		if err != nil {
			return err
		}
		if v == nil || v.upload != c.UploadID {
			return ErrNoUpload
		}
		r.Object = v.Object
		r.Object.Parts, err = readParts(tx, v)
		return err
	})
	return r, err
}

// Abort ends an upload and returns the blobs of its parts.
func (x *Index) Abort(ctx context.Context, bucket, key, id string) (freed []string, err error) {
	row, err := uploadKey(key, id)
	if err != nil {
		return nil, err
	}
	err = x.trees.Update(ctx, bucket, row, func(tx *btree.Tx) error {
		_, err := readUpload(tx, row)
		tx.Delete(row)
		return err
	})
	if err != nil {
		return nil, err
	}
	freed, _ = x.clearParts(ctx, bucket, row) // the upload has ended; Blobs clears what is left
	return freed, nil
}

// clearParts deletes the part rows of an upload that has ended, and returns their blobs, also those up to an error.
func (x *Index) clearParts(ctx context.Context, bucket, upload string) (blobs []string, err error) {
	for {
		var rows []btree.Row
		err := x.trees.Update(ctx, bucket, upload, func(tx *btree.Tx) error {
			rows = tx.DeleteSome(upload, past(upload))
			return nil
		})
		if err != nil || len(rows) == 0 {
			return blobs, err
		}
		for _, row := range rows {
			p, err := decode[Part](row)
			if err != nil {
				return blobs, err
			}
			blobs = append(blobs, blobsOf([]Part{p})...)
		}
	}
}
