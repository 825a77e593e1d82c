package index

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/cloudtime"
)

var lockStart = time.Date(2030, time.January, 1, 0, 0, 0, 0, time.UTC)

func retained(mode string, hours int) Retention {
	return Retention{Mode: mode, Until: lockStart.Add(time.Duration(hours) * time.Hour)}
}

// newLockFixture returns a fixture and its clock.
func newLockFixture(t *testing.T, pageSize int) (*fixture, *time.Time) {
	now := lockStart
	return newFixture(t, Options{PageSize: pageSize, Now: func() time.Time { return now }}), &now
}

func (f *fixture) putLocked(key string, lock Lock) string {
	o := object(key)
	o.Lock = lock
	return must(f.other.Put(f.ctx, f.bucket, Enabled, o, nil)).Object.VersionID
}

func TestDelete_LockedVersion(t *testing.T) {
	for name, c := range map[string]struct {
		lock                     Lock
		plain, bypass, afterward error
	}{
		"governance": {lock: Lock{Retention: retained(Governance, 1)}, plain: ErrLocked},
		"compliance": {lock: Lock{Retention: retained(Compliance, 1)}, plain: ErrLocked, bypass: ErrLocked},
		"hold": {
			lock:  Lock{Retention: retained(Governance, 1), LegalHold: HoldOn},
			plain: ErrLocked, bypass: ErrLocked, afterward: ErrLocked,
		},
		"lifted hold": {lock: Lock{LegalHold: "OFF"}},
	} {
		t.Run(name, func(t *testing.T) {
			f, now := newLockFixture(t, 0)
			remove := func(x *Index, elapsed time.Duration) error {
				*now = lockStart.Add(elapsed)
				id := f.putLocked("k", c.lock)
				r, err := x.Delete(f.ctx, f.bucket, Enabled, "k", id, nil)
				_, getErr := f.other.Get(f.ctx, f.bucket, "k", id)
				assert.Equal(t, err != nil, getErr == nil, "the version stays if the deletion is refused")
				assert.Equal(t, err != nil, len(r.Freed) == 0, "and so does its blob")
				return err
			}
			assert.Equal(t, c.plain, remove(f.x, time.Hour-time.Millisecond))
			assert.ErrorIs(t, remove(f.x.BypassingGovernance(), 0), c.bypass)
			assert.ErrorIs(t, remove(f.x, time.Hour), c.afterward)
		})
	}
}

// A request that read the bucket's record before Object Lock was enabled still has the former versioning state.
func TestNullVersion_LockSurvivesWritesWithAStaleMode(t *testing.T) {
	for _, mode := range []Versioning{Unversioned, Suspended} {
		f, _ := newLockFixture(t, 0)
		f.put(Unversioned, "big")
		completion := f.upload(1)
		completion.Versioning = mode
		require.NoError(t, f.other.SetLegalHold(f.ctx, f.bucket, "big", NullVersion, HoldOn))

		_, err := f.x.Put(f.ctx, f.bucket, mode, Object{Key: "big"}, nil)
		assert.ErrorIs(t, err, ErrLocked)
		_, err = f.x.Complete(f.ctx, f.bucket, completion)
		assert.ErrorIs(t, err, ErrLocked)
		for _, id := range []string{"", NullVersion} {
			_, err = f.x.Delete(f.ctx, f.bucket, mode, "big", id, nil)
			assert.ErrorIs(t, err, ErrLocked)
		}
		assert.Equal(t, object("big").Parts, must(f.x.Get(f.ctx, f.bucket, "big", NullVersion)).Parts)
	}
}

func TestSetRetention_OnlyExtends(t *testing.T) {
	for _, c := range []struct {
		from, to      Retention
		plain, bypass error
	}{
		{from: Retention{}, to: retained(Compliance, 1)},
		{from: retained(Compliance, 0), to: retained(Governance, 1)},
		{from: retained(Compliance, 2), to: retained(Compliance, 3)},
		{from: retained(Governance, 2), to: retained(Governance, 2)},
		{from: retained(Governance, 2), to: retained(Governance, 1), plain: ErrLocked},
		{from: retained(Governance, 2), to: retained(Compliance, 2), plain: ErrLocked},
		{from: retained(Governance, 2), to: Retention{}, plain: ErrLocked},
		{from: retained(Compliance, 2), to: retained(Compliance, 1), plain: ErrLocked, bypass: ErrLocked},
		{from: retained(Compliance, 2), to: retained(Governance, 3), plain: ErrLocked, bypass: ErrLocked},
		{from: retained(Compliance, 2), to: Retention{}, plain: ErrLocked, bypass: ErrLocked},
	} {
		f, _ := newLockFixture(t, 0)
		for x, want := range map[*Index]error{f.x: c.plain, f.x.BypassingGovernance(): c.bypass} {
			id := f.putLocked("k", Lock{Retention: c.from, LegalHold: HoldOn})
			assert.Equal(t, want, x.SetRetention(f.ctx, f.bucket, "k", id, c.to), "%v", c)
			stored := Lock{Retention: c.to, LegalHold: HoldOn}
			if want != nil {
				stored.Retention = c.from
			}
			assert.Equal(t, stored, must(f.other.Get(f.ctx, f.bucket, "k", id)).Lock, "%v", c)
		}
	}
}

// Another gateway places the hold before each of the removal's requests to the store in turn.
func TestLegalHold_RacesWithRemoval(t *testing.T) {
	removals := map[string]func(f *fixture, id string) error{
		"Delete": func(f *fixture, id string) error {
			_, err := f.x.Delete(f.ctx, f.bucket, Enabled, "k", id, nil)
			return err
		},
		"Destroy": func(f *fixture, _ string) error { return f.x.Destroy(f.ctx, f.bucket) },
	}
	for name, remove := range removals {
		for _, pageSize := range []int{0, rowPerLeaf} {
			held := 0
			for at, placed := 1, true; placed; at++ {
				f, _ := newLockFixture(t, pageSize)
				f.put(Enabled, "a")
				id := f.put(Enabled, "k")
				f.put(Enabled, "z")
				holdErr := errors.New("not placed")
				requests := 0
				f.kv.Before = func(bool) error {
					if requests++; requests == at {
						holdErr = f.other.SetLegalHold(f.ctx, f.bucket, "k", id, HoldOn)
					}
					return nil
				}
				removeErr := remove(f, id)
				placed = requests >= at
				_, getErr := f.other.Get(f.ctx, f.bucket, "k", id)
				if holdErr == nil {
					held++
					require.ErrorIs(t, removeErr, ErrLocked, "%s, request %d", name, at)
					require.NoError(t, getErr)
				} else {
					require.NoError(t, removeErr, "%s, request %d", name, at)
					require.Error(t, getErr)
				}
			}
			assert.Greater(t, held, 1, "%s: holds came between its read and its write", name)
		}
	}
}

func TestDestroy_LargeBucketWithALock(t *testing.T) {
	f, now := newLockFixture(t, rowPerLeaf)
	for i := range 200 {
		f.put(Enabled, fmt.Sprint(i))
	}
	f.putLocked("last", Lock{Retention: retained(Compliance, 1)})
	require.ErrorIs(t, f.x.Destroy(f.ctx, f.bucket), ErrLocked)
	require.ErrorIs(t, f.x.Drop(f.ctx, f.bucket), ErrNotEmpty)
	var named []string
	require.NoError(t, f.x.Blobs(f.ctx, func(blob string) { named = append(named, blob) }))
	assert.Contains(t, named, "blob of last")

	*now = lockStart.Add(time.Hour)
	require.NoError(t, f.x.Destroy(f.ctx, f.bucket))
	require.NoError(t, f.x.Destroy(f.ctx, f.bucket), "again")
	assert.Zero(t, f.kv.Len())
}

func TestDelete_RetentionDuringHold(t *testing.T) {
	now := lockStart
	var hold cloudtime.Hold
	f := newFixture(t, Options{Now: func() time.Time { return now }, Hold: func() cloudtime.Hold { return hold }})
	remove := func(key, id string) error {
		_, err := f.x.Delete(f.ctx, f.bucket, Enabled, key, id, nil)
		return err
	}
	old := f.putLocked("old", Lock{Retention: retained(Compliance, 24)})
	now = now.Add(48 * time.Hour)
	hold = cloudtime.Hold{Gap: 47 * time.Hour, Since: now}
	recent := f.putLocked("recent", Lock{Retention: retained(Compliance, 49)})
	now = now.Add(time.Hour)

	require.ErrorIs(t, remove("old", old), ErrLocked)
	require.ErrorIs(t, f.x.SetRetention(f.ctx, f.bucket, "old", old, Retention{}), ErrLocked)
	require.NoError(t, remove("recent", recent), "it was stored after the jump")
	hold = cloudtime.Hold{}
	require.NoError(t, remove("old", old))
}
