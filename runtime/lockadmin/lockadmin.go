package lockadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// ErrNoLockBucket means that no process has created the lock bucket yet.
var ErrNoLockBucket = errors.New("the bucket " + kvstore.SyncBucket +
	" does not exist: no daemon has started on this NATS server yet")

// ErrLockNotHeld means that the lock is not held.
var ErrLockNotHeld = errors.New("no lock of that name is held")

// LockAdmin inspects and repairs the locks of a cloud. Only Break, Transfer and Rebuild change anything, and only
// Rebuild creates the lock bucket.
type LockAdmin struct {
	conn   *messaging.Conn
	bucket *kvstore.Bucket
}

// NewLockAdmin returns a LockAdmin that uses conn. It does no I/O.
func NewLockAdmin(conn *messaging.Conn) *LockAdmin {
	return &LockAdmin{conn: conn, bucket: kvstore.OpenSyncBucket(conn.JetStream())}
}

// List returns all locks, sorted by key. It surveys the processes for half a second.
func (a *LockAdmin) List(ctx context.Context) ([]Lock, error) {
	if err := a.checkBucketExists(ctx); err != nil {
		return nil, err
	}
	processes, err := SurveyLocks(ctx, a.conn)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	locks := []Lock{}
	sessions := map[string]string{}
	for entry, err := range a.bucket.List(ctx, "") {
		if err != nil {
			return nil, fmt.Errorf("list locks: %w", err)
		}
		locks = append(locks, newLock(entry, processes, now))
		if record, ok := decodeLockRecord(entry.Value); ok {
			sessions[entry.Key] = record.Session
		}
	}
	confirmSessions(locks, sessions)
	applyRenewals(locks, sessions)
	locks = slices.DeleteFunc(locks, func(lock Lock) bool { return isSharedSession(lock.Key) })
	slices.SortFunc(locks, func(x, y Lock) int { return strings.Compare(x.Key, y.Key) })
	return locks, nil
}

// Show returns one lock, or ErrLockNotHeld if it is not held.
func (a *LockAdmin) Show(ctx context.Context, key string) (Lock, error) {
	if err := a.checkBucketExists(ctx); err != nil {
		return Lock{}, err
	}
	processes, err := SurveyLocks(ctx, a.conn)
	if err != nil {
		return Lock{}, err
	}
	entry, err := a.get(ctx, key)
	if err != nil {
		return Lock{}, fmt.Errorf("show lock %s: %w", key, err)
	}
	locks := []Lock{newLock(entry, processes, time.Now())}
	if record, _ := decodeLockRecord(entry.Value); record.Session != "" {
		session, err := a.get(ctx, record.Session)
		if err == nil {
			locks = append(locks, newLock(session, nil, time.Now()))
			applyRenewals(locks, map[string]string{key: record.Session})
		} else if !errors.Is(err, ErrLockNotHeld) {
			return Lock{}, fmt.Errorf("show the session of lock %s: %w", key, err)
		}
	}
	return locks[0], nil
}

// get reads a key. It returns ErrLockNotHeld in place of the store's error for a missing key.
func (a *LockAdmin) get(ctx context.Context, key string) (kvstore.Entry, error) {
	entry, err := a.bucket.Get(ctx, key)
	if errors.Is(err, kvstore.ErrNotFound) {
		return entry, ErrLockNotHeld
	}
	return entry, err
}

// Watch sends the current holders and then every change, until ctx ends or the watch fails. keyOrPrefix is one key,
// a prefix that ends in a dot, or "" for all keys.
func (a *LockAdmin) Watch(ctx context.Context, keyOrPrefix string) (<-chan kvsync.Change, error) {
	if err := a.checkBucketExists(ctx); err != nil {
		return nil, err
	}
	return kvsync.Observe(ctx, a.bucket, keyOrPrefix)
}

// Break forcibly releases a lock. It returns kvsync.ErrRevisionMismatch if the lock is not at the given generation,
// and ErrLockNotHeld if it is not held.
func (a *LockAdmin) Break(ctx context.Context, key string, generation uint64, reason string) error {
	if err := a.checkBucketExists(ctx); err != nil {
		return err
	}
	entry, err := a.get(ctx, key)
	if err != nil {
		return fmt.Errorf("break lock %s: %w", key, err)
	}
	lock := newLock(entry, nil, time.Now())
	if lock.Generation != generation {
		return fmt.Errorf("break lock %s: it is at generation %d, not %d: %w",
			key, lock.Generation, generation, kvsync.ErrRevisionMismatch)
	}
	return kvsync.Break(ctx, a.bucket, key, kvsync.Token{Holder: lock.Holder, Generation: lock.Generation}, reason)
}

// checkBucketExists returns ErrNoLockBucket if the lock bucket is missing. Commands call it first, because opening the
// bucket would create it.
func (a *LockAdmin) checkBucketExists(ctx context.Context) error {
	_, _, _, found, err := kvstore.LastWrite(ctx, a.conn.JetStream(), a.bucket.Name())
	if err != nil {
		return err
	}
	if !found { // an existing bucket always contains at least its schema version
		return ErrNoLockBucket
	}
	return nil
}
