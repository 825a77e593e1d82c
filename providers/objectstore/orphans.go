package objectstore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Orphans returns up to limit blobs of an owner that were written before a time and that none of its records names.
// The time must be so long ago that every blob stored by then has its record. A partial view, of the records or of the
// store, is an error and yields no orphans.
func Orphans(ctx context.Context, store Store, owner Owner, before time.Time, limit int) ([]Info, error) {
	if !strings.HasSuffix(owner.Prefix, "/") {
		return nil, fmt.Errorf("%w: the prefix %q of an owner must end with a slash", ErrKey, owner.Prefix)
	}
	named := KeySet{}
	if err := owner.Named(ctx, func(key string) { named.Add(key) }); err != nil {
		return nil, fmt.Errorf("read the records that reference %s blobs: %w", owner.Prefix, err)
	}
	orphans := map[string]Info{}
	err := store.List(ctx, owner.Prefix, func(info Info) error {
		if len(orphans) < limit && info.Written.Before(before) && named.Count(info.Key) == 0 {
			orphans[info.Key] = info
		}
		return nil
	})
	if err != nil || len(orphans) == 0 {
		return nil, err
	}
	// One scan can miss a blob that passes from one record to another, as the parts of an upload do when it completes.
	if err := owner.Named(ctx, func(key string) { delete(orphans, key) }); err != nil {
		return nil, fmt.Errorf("reread the records that reference %s blobs: %w", owner.Prefix, err)
	}
	return slices.Collect(maps.Values(orphans)), nil
}

// Leftover is space that an interrupted Put or Delete still occupies in an engine.
type Leftover struct {
	Key    string
	Remove func(context.Context) error
}
