package objects

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// The scrubber's records are in messaging.NodesBucket, which no backup has: a restored cloud has other disks.
const (
	scrubPrefix  = "scrub."
	damagePrefix = scrubPrefix + "damaged."
	// DamageKeys are the keys that every process that reads blobs may write, as a NATS wildcard.
	DamageKeys = damagePrefix + ">"

	// reportTimeout bounds how long a read is delayed by reporting a bad copy.
	reportTimeout = 2 * time.Second
	// lookupTimeout bounds how long the read of a plain blob waits for its record of damage.
	lookupTimeout = time.Second
	// maxDamage is how many records of corrupt blobs the scrubber keeps. It counts the rest.
	maxDamage = 1000
)

// damage is the record of a blob with a bad copy. It exists until the blob is repaired or deleted.
type damage struct {
	// Name is the stored name.
	Name string `json:"name"`
	// Reason says why no repair is possible. It is empty until one has been tried with all nodes up.
	Reason string `json:"reason,omitempty"`
}

func damageKey(name string) string { return damagePrefix + kvstore.EscapeToken(name) }

// reportDamage asks the scrubber to repair a blob. If that fails, the next read or scrub finds the bad copy again.
func (s *Store) reportDamage(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportTimeout)
	defer cancel()
	_, _ = s.damage.Create(ctx, damageKey(name), &damage{Name: name})
}

// rejectKnownCorrupt fails for a plain blob that the scrubber has found corrupt. Reads continue while JetStream is
// unavailable, so a record that cannot be read counts as absent.
func (s *Store) rejectKnownCorrupt(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	record, _, err := s.damage.Get(ctx, damageKey(key))
	if err != nil || record.Reason == "" {
		return nil
	}
	return fmt.Errorf("read %s: %w; see spinifex objects status", key, objectstore.ErrCorrupt)
}

func (s *Store) listDamage(ctx context.Context) ([]kvstore.Record[damage], error) {
	var all []kvstore.Record[damage]
	for record, err := range s.damage.List(ctx, damagePrefix) {
		if err != nil && record.Key == "" {
			return nil, err
		}
		if err == nil && objectstore.CheckName(record.Value.Name) == nil {
			all = append(all, record)
		}
	}
	return all, nil
}

// load returns a record of the scrubber and its revision, or an empty one and 0 if there is none yet.
func load[T any](ctx context.Context, bucket *kvstore.Bucket, key string) (*T, uint64, error) {
	value, rev, err := kvstore.NewStore[T](bucket, recordVersion).Get(ctx, key)
	if errors.Is(err, kvstore.ErrNotFound) {
		return new(T), 0, nil
	}
	return value, rev, err
}

// putter is a bucket or a fence.
type putter interface {
	Put(ctx context.Context, key string, value []byte) (uint64, error)
}

func save[T any](ctx context.Context, bucket *kvstore.Bucket, through putter, key string, value *T) error {
	encoded, err := kvstore.NewStore[T](bucket, recordVersion).Encode(value)
	if err != nil {
		return err
	}
	_, err = through.Put(ctx, key, encoded)
	return err
}
