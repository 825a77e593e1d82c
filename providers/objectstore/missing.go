package objectstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Reference is a record's mention of a blob.
type Reference struct {
	Key string `json:"key"`
	// Resource names what needs the blob, such as "s3://bucket/key". It may be empty.
	Resource string `json:"resource,omitempty"`
	// MD5 is the digest of the blob's content in hex, if the record has it.
	MD5 string `json:"-"`
}

// EachReference visits the owner's references, some more than once, with as much detail as the owner has.
func (o Owner) EachReference(ctx context.Context, visit func(Reference)) error {
	if o.References != nil {
		return o.References(ctx, visit)
	}
	return o.Named(ctx, func(key string) {
		if strings.HasPrefix(key, o.Prefix) {
			visit(Reference{Key: key})
		}
	})
}

// IsLoss reports whether an error says that a blob is missing or corrupt. An owner that keeps references in blobs
// returns such an error after it has named all that it could, the unreadable blobs included.
func IsLoss(err error) bool { return errors.Is(err, ErrNotFound) || errors.Is(err, ErrCorrupt) }

// Lister is the part of a Store that lists.
type Lister interface {
	List(ctx context.Context, prefix string, visit func(Info) error) error
}

// Missing calls visit once for each blob that the owner's records name and the store does not have. A blob counts only
// if records named it both before and after a complete listing, so concurrent writes and deletions are never reported.
func Missing(ctx context.Context, store Lister, owner Owner, visit func(Reference)) error {
	present := KeySet{}
	list := func() error {
		return store.List(ctx, owner.Prefix, func(info Info) error {
			present.Add(info.Key)
			return nil
		})
	}
	absent := func(found func(Reference)) error {
		err := owner.EachReference(ctx, func(ref Reference) {
			if present.Count(ref.Key) == 0 {
				found(ref)
			}
		})
		if err == nil || IsLoss(err) {
			return nil
		}
		return fmt.Errorf("read the records that reference %s blobs: %w", owner.Prefix, err)
	}
	if err := list(); err != nil {
		return err
	}
	suspects := KeySet{}
	if err := absent(func(ref Reference) { suspects.Add(ref.Key) }); err != nil || len(suspects) == 0 {
		return err
	}
	if err := list(); err != nil {
		return err
	}
	return absent(func(ref Reference) {
		if suspects.Count(ref.Key) > 0 {
			present.Add(ref.Key) // report it once
			visit(ref)
		}
	})
}
