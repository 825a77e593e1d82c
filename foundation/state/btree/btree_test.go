package btree

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/btree/btreetest"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

func newTree(t *testing.T, pageSize int) (*btreetest.KV, *Store, string) {
	kv := btreetest.New()
	s := New(kv, pageSize)
	tree, err := s.Create(t.Context())
	require.NoError(t, err)
	return kv, s, tree
}

func put(ctx context.Context, s *Store, tree, key, value string) error {
	return s.Update(ctx, tree, key, func(tx *Tx) error { tx.Put(key, value); return nil })
}

// inspect checks the structure of the only tree of a bucket, and returns its rows and its height.
func inspect(t *testing.T, kv *btreetest.KV, tree string) (map[string]string, int) {
	s, rows, pages := New(kv, 0), map[string]string{}, 0
	var walk func(id, low, high string) int
	walk = func(id, low, high string) int {
		p, err := s.fetch(t.Context(), tree, id)
		require.NoError(t, err)
		require.True(t, p.low == low && p.high == high, "the bounds of %s", id)
		pages++
		for i, r := range p.rows {
			end := high
			if i+1 < len(p.rows) {
				end = p.rows[i+1].Key
			}
			require.True(t, low <= r.Key && (end == "" || r.Key < end), "the order of %s", id)
			if p.level == 0 {
				rows[r.Key] = r.Value
			} else {
				require.Equal(t, p.level, walk(r.Value, r.Key, end))
			}
		}
		return p.level + 1
	}
	height := walk(rootID, "", "")
	require.Equal(t, pages, kv.Len(), "pages that nothing leads to")
	return rows, height
}

// Three processes with caches of their own take turns, and some of their requests and transactions fail.
func TestATreeIsAMapWhileItGrowsAndShrinks(t *testing.T) {
	kv, _, tree := newTree(t, 0)
	random, errInjected := rand.New(rand.NewPCG(1, 2)), errors.New("injected")
	sometimes := func(bool) error {
		if random.IntN(50) == 0 {
			return errInjected
		}
		return nil
	}
	flaky := kv.Client()
	flaky.Before = sometimes
	stores := []*Store{New(flaky, 128), New(flaky, 128), New(flaky, 128)}
	model, highest := map[string]string{}, 0
	for step := 0; step < 800 || len(model) > 0; step++ {
		writes := map[string]string{}
		for range 1 + random.IntN(3) {
			key := strconv.Itoa(random.IntN(300))
			if writes[key] = ""; step < 800 && random.IntN(4) > 0 {
				writes[key] = strings.Repeat("x", 1<<random.IntN(9))
			}
		}
		seen, refusal := map[string]string{}, sometimes(true)
		err := stores[random.IntN(3)].Update(t.Context(), tree, "", func(tx *Tx) error {
			for key, value := range writes {
				if seen[key], _ = tx.Get(key); value == "" {
					tx.Delete(key)
				} else {
					tx.Put(key, value)
				}
			}
			return refusal
		})
		if err != nil {
			require.ErrorIs(t, err, errInjected)
			continue
		}
		for key, value := range writes {
			require.Equal(t, model[key], seen[key])
			if model[key] = value; value == "" {
				delete(model, key)
			}
		}
		if step%50 == 0 || len(model) == 0 {
			rows, height := inspect(t, kv, tree)
			require.True(t, maps.Equal(model, rows), "after step %d", step)
			highest = max(highest, height)
		}
	}
	assert.GreaterOrEqual(t, highest, 4)
	assert.Less(t, kv.Len(), 10, "an emptied tree gives its pages back")
}

func TestTransactionsOverSeveralLeavesAreSerializable(t *testing.T) {
	kv, s, tree := newTree(t, 64)
	kv.Before = func(bool) error { runtime.Gosched(); return nil }
	const accounts, each = 8, 30 // a balance is the length of a value, so transfers split and merge pages
	for i := range accounts {
		require.NoError(t, put(t.Context(), s, tree, strconv.Itoa(i), strings.Repeat("$", each)))
	}
	stores := []*Store{s, New(kv, 64), New(kv, 64)}
	var wg sync.WaitGroup
	for worker := range 6 {
		wg.Go(func() {
			for range 60 {
				from, to := strconv.Itoa(rand.IntN(accounts)), strconv.Itoa(rand.IntN(accounts))
				assert.NoError(t, stores[worker%3].Update(t.Context(), tree, from, func(tx *Tx) error {
					has, _ := tx.Get(from)
					tx.Put(from, has[:len(has)/4])
					other, _ := tx.Get(to)
					tx.Put(to, other+has[len(has)/4:])
					return nil
				}))
				var total string
				assert.NoError(t, stores[worker%3].View(t.Context(), tree, func(tx *Tx) error {
					total = ""
					for i := range accounts {
						has, _ := tx.Get(strconv.Itoa(i))
						total += has
					}
					return nil
				}))
				assert.Len(t, total, accounts*each)
			}
		})
	}
	wg.Wait()
	inspect(t, kv, tree)
}

func TestWaitingUpdatesShareACommitButNotTheirFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv, s, tree := newTree(t, 0)
		release, errRefused := make(chan struct{}), errors.New("refused")
		kv.Before = func(write bool) error {
			if write {
				<-release
			}
			return nil
		}
		kv.Count()
		gone, hangUp := context.WithCancel(t.Context())
		go func() { assert.NoError(t, put(t.Context(), s, tree, "first", "v")) }()
		synctest.Wait()
		go func() { assert.ErrorIs(t, put(gone, s, tree, "hung up", "v"), context.Canceled) }()
		synctest.Wait()
		go func() {
			assert.ErrorIs(t, s.Update(t.Context(), tree, "", func(tx *Tx) error {
				tx.Delete("first")
				return errRefused
			}), errRefused)
		}()
		want := map[string]string{"first": "v"}
		for i := range 50 {
			want[strconv.Itoa(i)] = "v"
			go func() { assert.NoError(t, put(t.Context(), s, tree, strconv.Itoa(i), "v")) }()
		}
		synctest.Wait()
		hangUp()
		close(release)
		synctest.Wait()
		assert.Equal(t, 2, kv.Count().Writes)
		rows, _ := inspect(t, kv, tree)
		assert.Equal(t, want, rows)
	})
}

func TestUpdatesOfManyLeavesThatShareACounterTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writers, each = 32, 10
		kv, s, tree := newTree(t, 256)
		key := func(writer, n int) string { return fmt.Sprintf("row/%02d/%02d", writer, n) }
		for writer := range writers {
			require.NoError(t, put(t.Context(), s, tree, key(writer, 99), strings.Repeat("x", 150)))
		}
		var writes atomic.Int64
		kv.Before = func(write bool) error {
			if write {
				writes.Add(1)
				<-time.After(50 * time.Millisecond)
			}
			return nil
		}
		var wg sync.WaitGroup
		for writer := range writers {
			wg.Go(func() {
				for n := range each {
					assert.NoError(t, s.Update(t.Context(), tree, key(writer, n), func(tx *Tx) error {
						tx.Count("count", 1)
						tx.Put(key(writer, n), "")
						return nil
					}))
				}
			})
		}
		wg.Wait()
		rows, _ := inspect(t, kv, tree)
		assert.Equal(t, strconv.Itoa(writers*each), rows["count"])
		assert.Less(t, writes.Load(), int64(4*writers*each))
	})
}

func TestSplit_AscendingKeysFillLeaves(t *testing.T) {
	const pageSize, rows, rowSize = 1000, 1000, 20
	kv, s, tree := newTree(t, pageSize)
	for i := range rows {
		require.NoError(t, put(t.Context(), s, tree, fmt.Sprintf("%010d", i), "0123456789"))
	}
	stored, _ := inspect(t, kv, tree)
	assert.Len(t, stored, rows)
	assert.Less(t, kv.Len(), rows*rowSize/pageSize*4/3, "pages are over three quarters full")
}

func TestTheCacheIsBoundedAndLeavesDoNotEvictInnerPages(t *testing.T) {
	var c cache
	c.put("inner", &page{level: 1})
	leaf := &page{rows: []Row{{Value: strings.Repeat("x", cacheBytes/10)}}}
	for i := range 100 {
		c.put(fmt.Sprint(i), leaf)
	}
	assert.Len(t, c.byKey, 10)
	assert.NotNil(t, c.get("inner"))
	assert.NotNil(t, c.get("99"))
}

func TestAPageThatCannotBeReadIsAnErrorNotAnEmptyPage(t *testing.T) {
	stored := (&page{rows: []Row{{"key", "value"}}}).encode()
	for n := range stored {
		_, err := decodePage("id", 1, stored[:n])
		assert.ErrorIs(t, err, errDamaged)
	}
	stored[0]++
	_, err := decodePage("id", 1, stored)
	assert.ErrorIs(t, err, kvstore.ErrNewerVersion)
}

func TestMayHaveCommitted(t *testing.T) {
	kv, s, tree := newTree(t, 0)
	errExists := errors.New("the key exists")
	create := func(tx *Tx) error {
		if _, found := tx.Get("key"); found {
			return errExists
		}
		tx.Put("key", "value")
		return nil
	}
	kv.RejectStoredWrite(kvstore.ErrConflict)
	err := s.Update(t.Context(), tree, "key", create)
	require.ErrorIs(t, err, errExists)
	assert.True(t, MayHaveCommitted(err))

	err = s.Update(t.Context(), tree, "key", create)
	require.ErrorIs(t, err, errExists)
	assert.False(t, MayHaveCommitted(err))
}
