package index

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/btree"
)

const (
	// inlineParts is the most parts that an object's own row holds. More would slow down listings.
	inlineParts = 8
	// chunkParts is the number of parts in a row of a manifest.
	chunkParts = 1000
	// rememberedRuns bounds the earlier runs whose rows a transaction looks for, since each may be in another leaf.
	rememberedRuns = 4
)

// Get returns a version of a key with its parts, the latest for an empty versionID. It may be a delete marker.
func (x *Index) Get(ctx context.Context, bucket, key, versionID string) (o Object, err error) {
	err = x.trees.View(ctx, bucket, func(tx *btree.Tx) error {
		v, err := existingVersion(tx, key, versionID)
		if err != nil {
			return err
		}
		o = v.Object
		o.Parts, err = readParts(tx, v)
		return err
	})
	return o, err
}

// Put makes o the latest version of its key. Unless versioning is enabled it replaces the null version. cond is given
// the latest version.
func (x *Index) Put(ctx context.Context, bucket string, mode Versioning, o Object, cond Condition) (Result, error) {
	return x.write(ctx, bucket, rowsOf(versionRows, o.Key), func(tx *btree.Tx) (Result, error) {
		return x.addVersion(tx, mode, version{Object: o}, cond)
	})
}

// Delete removes a version for good; cond is given that version, and one that does not exist is no error. Without a
// versionID it removes the object of an unversioned bucket, and in any other is a Put of a delete marker. A
// locked version is ErrLocked.
func (x *Index) Delete(ctx context.Context, bucket string, mode Versioning, key, versionID string,
	cond Condition) (Result, error) {
	return x.write(ctx, bucket, rowsOf(versionRows, key), func(tx *btree.Tx) (Result, error) {
		v, err := findVersion(tx, key, versionID)
		if err != nil {
			return Result{}, err
		}
		if versionID == "" && effective(mode, v) != Unversioned {
			return x.addVersion(tx, mode, version{Object: Object{Key: key, DeleteMarker: true}}, cond)
		}
		if err := cond.check(v); err != nil || v == nil && versionID != "" {
			return Result{}, err
		}
		if v == nil { // S3 reports the deletion of a missing key too
			return Result{}, x.addEvents(tx, x.emit, Object{Key: key, VersionID: NullVersion})
		}
		return x.removeVersion(tx, v)
	})
}

// DeleteLoneMarker removes a key's delete marker if the key has no other version.
func (x *Index) DeleteLoneMarker(ctx context.Context, bucket, key string) error {
	rows := rowsOf(versionRows, key)
	_, err := x.write(ctx, bucket, rows, func(tx *btree.Tx) (Result, error) {
		v, err := latestVersion(tx, key)
		if err != nil || v == nil || !v.DeleteMarker {
			return Result{}, err
		}
		if _, older := tx.First(past(v.rowKey()), past(rows)); older {
			return Result{}, nil
		}
		tx.Delete(v.rowKey())
		return Result{Object: *v.summary()}, nil
	})
	return err
}

// SetTags replaces the tags of a version, the latest for an empty versionID, and returns it without its parts. A delete
// marker is returned unchanged.
func (x *Index) SetTags(ctx context.Context, bucket, key, versionID string, tags map[string]string) (Object, error) {
	return x.changeVersion(ctx, bucket, key, versionID, func(v *version) error {
		v.Tags = tags
		return nil
	})
}

// changeVersion rewrites the row of a version, unless it is a delete marker. change may be called several times.
func (x *Index) changeVersion(ctx context.Context, bucket, key, versionID string,
	change func(*version) error) (Object, error) {
	r, err := x.write(ctx, bucket, rowsOf(versionRows, key), func(tx *btree.Tx) (Result, error) {
		v, err := existingVersion(tx, key, versionID)
		if err != nil {
			return Result{}, err
		}
		if !v.DeleteMarker {
			if err := change(v); err != nil {
				return Result{}, err
			}
			tx.Put(v.rowKey(), v.encode())
		}
		return Result{Object: *v.summary()}, nil
	})
	return r.Object, err
}

// write runs a transaction. Its Result is zero after an error, so that nobody frees blobs that are still named.
func (x *Index) write(ctx context.Context, bucket, near string, do func(*btree.Tx) (Result, error)) (Result, error) {
	if x.emit != nil {
		near = sequenceRow // writes with events would conflict on its leaf, so they share commits instead
	}
	var r Result
	var earlier []Result
	err := x.trees.Update(ctx, bucket, near, func(tx *btree.Tx) (err error) {
		// A run that was reported as rejected may be stored. A second version would share its blobs, or free them.
		for _, run := range earlier {
			if _, stored := tx.Get(run.addedRow); stored {
				r = run
				return nil
			}
		}
		r, err = do(tx)
		if err != nil || r.Object.Key == "" {
			return err
		}
		if r.addedRow != "" {
			earlier = append(earlier, r)
			earlier = earlier[max(0, len(earlier)-rememberedRuns):]
		}
		return x.addEvents(tx, x.emit, r.Object)
	})
	if err != nil {
		return Result{}, err
	}
	return r, nil
}

func (c Condition) check(v *version) error {
	if c == nil {
		return nil
	}
	return c(v.summary())
}

// effective corrects the mode of a request that began before versioning was enabled: it must not destroy history.
func effective(mode Versioning, latest *version) Versioning {
	if mode == Unversioned && latest != nil && (latest.versioned || latest.DeleteMarker) {
		return Enabled
	}
	return mode
}

func (x *Index) addVersion(tx *btree.Tx, mode Versioning, v version, cond Condition) (r Result, err error) {
	latest, err := latestVersion(tx, v.Key)
	if err != nil {
		return r, err
	}
	if err := cond.check(latest); err != nil {
		return r, err
	}
	now := x.opts.Now()
	order := ^uint64(now.UnixNano()) // inverted: the newest sorts first
	millis := now.UnixMilli()
	v.Latest, v.versioned = true, effective(mode, latest) == Enabled
	if latest != nil { // the clock of the node that wrote it may be ahead
		order = min(order, binary.BigEndian.Uint64([]byte(latest.stamp))-1)
		millis = max(millis, latest.Modified.UnixMilli())
	}
	if v.versioned {
		v.null = latest.nullStamp()
	} else {
		null, err := versionAt(tx, latest, latest.nullStamp())
		if err == nil && null != nil {
			r, err = x.removeVersion(tx, null)
		}
		if err != nil {
			return r, err
		}
	}
	v.stamp = newStamp(order)
	v.VersionID, v.Modified = v.id(), time.UnixMilli(millis).UTC()
	r.Object = v.Object
	r.Freed = unusedBy(v.Parts, r.Freed)
	r.addedRow = v.rowKey()
	return r, putVersion(tx, v)
}

// unusedBy removes the blobs of the parts from a list, in place.
func unusedBy(parts []Part, blobs []string) []string {
	used := blobsOf(parts)
	slices.Sort(used)
	return slices.DeleteFunc(blobs, func(blob string) bool {
		_, found := slices.BinarySearch(used, blob)
		return found
	})
}

// putVersion writes the rows of a new version.
func putVersion(tx *btree.Tx, v version) error {
	if len(v.Parts) > inlineParts {
		v.manifest = rand.Text()
		for chunk := range slices.Chunk(v.Parts, chunkParts) {
			if err := putRow(tx, v.chunkKey(v.chunks), chunk); err != nil {
				return err
			}
			v.chunks++
		}
		v.Parts = nil
	}
	tx.Put(v.rowKey(), v.encode())
	return nil
}

// removeVersion deletes the rows of a version and returns it with its blobs, unless it is locked.
func (x *Index) removeVersion(tx *btree.Tx, v *version) (Result, error) {
	if err := x.checkRemovable(v); err != nil {
		return Result{}, err
	}
	parts, err := readParts(tx, v)
	for n := range v.chunks {
		tx.Delete(v.chunkKey(n))
	}
	tx.Delete(v.rowKey())
	r := Result{Object: *v.summary(), Freed: blobsOf(parts)}
	if v.imported {
		r.FreedImport = v.id()
	}
	return r, err
}

func readParts(tx *btree.Tx, v *version) ([]Part, error) {
	parts := v.Parts
	for n := range v.chunks {
		value, _ := tx.Get(v.chunkKey(n)) // a missing row fails to decode
		chunk, err := decode[[]Part](btree.Row{Key: v.chunkKey(n), Value: value})
		if err != nil {
			return nil, err
		}
		parts = append(parts, chunk...)
	}
	return parts, nil
}

// nullStamp returns where the null version is, if anywhere, of the key whose latest version is v.
func (v *version) nullStamp() string {
	switch {
	case v == nil:
		return ""
	case v.versioned:
		return v.null
	}
	return v.stamp
}

// latestVersion returns nil for a key without versions.
func latestVersion(tx *btree.Tx, key string) (*version, error) {
	rows := rowsOf(versionRows, key)
	row, found := tx.First(rows, past(rows))
	if !found {
		return nil, nil
	}
	v, err := decodeVersion(row)
	v.Latest = true
	return v, err
}

// versionAt returns the version with a stamp of the key whose latest version is given; nil if there is none.
func versionAt(tx *btree.Tx, latest *version, stamp string) (*version, error) {
	if latest == nil || stamp == "" {
		return nil, nil
	}
	if stamp == latest.stamp {
		return latest, nil
	}
	key := rowsOf(versionRows, latest.Key) + stamp
	value, found := tx.Get(key)
	if !found {
		return nil, nil
	}
	return decodeVersion(btree.Row{Key: key, Value: value})
}

// findVersion returns the version with an ID, the latest for ""; nil if there is none.
func findVersion(tx *btree.Tx, key, id string) (*version, error) {
	latest, err := latestVersion(tx, key)
	if err != nil || id == "" {
		return latest, err
	}
	if id == NullVersion {
		return versionAt(tx, latest, latest.nullStamp())
	}
	stamp, ok := parseStamp(id)
	if !ok {
		return nil, ErrBadVersion
	}
	return versionAt(tx, latest, stamp)
}

// existingVersion is findVersion for which a missing version is an error.
func existingVersion(tx *btree.Tx, key, id string) (*version, error) {
	v, err := findVersion(tx, key, id)
	switch {
	case err != nil || v != nil:
		return v, err
	case id == "":
		return nil, ErrNoKey
	}
	return nil, ErrNoVersion
}
