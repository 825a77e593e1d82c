package heartbeat

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// memStore keeps records and tells its watches of them. While it is away it does neither.
type memStore struct {
	mu      sync.Mutex
	entries []kvstore.Change // in the order of writes, the last of each key
	watches []chan kvstore.Change
	away    bool
}

func (m *memStore) write(c kvstore.Change) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.away {
		return errors.New("away")
	}
	c.Created = time.Now()
	m.entries = append(slices.DeleteFunc(m.entries, func(o kvstore.Change) bool { return o.Key == c.Key }), c)
	for _, w := range m.watches {
		w <- c
	}
	return nil
}

func (m *memStore) Put(_ context.Context, key string, value []byte) (uint64, error) {
	return 1, m.write(kvstore.Change{Entry: kvstore.Entry{Key: key, Value: value}})
}

func (m *memStore) Delete(_ context.Context, key string) error {
	return m.write(kvstore.Change{Entry: kvstore.Entry{Key: key, Deleted: true}})
}

func (m *memStore) Follow(ctx context.Context, _ string) (<-chan kvstore.Change, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.away {
		return nil, errors.New("away")
	}
	ch := make(chan kvstore.Change, 10_000)
	for _, c := range m.entries {
		ch <- c
	}
	ch <- kvstore.Change{Ready: true}
	m.watches = append(m.watches, ch)
	context.AfterFunc(ctx, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if i := slices.Index(m.watches, ch); i >= 0 {
			m.watches = slices.Delete(m.watches, i, i+1)
			close(ch)
		}
	})
	return ch, nil
}

// cut ends all watches, as a connection does that breaks.
func (m *memStore) cut() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, ch := range m.watches {
		close(ch)
	}
	m.watches = nil
}

func (m *memStore) leave(away bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.away = away
}

// heard is what a watch was told last.
type heard struct {
	mu    sync.Mutex
	names string
	times int
}

func (h *heard) hear(alive map[string][]byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.names, h.times = strings.Join(slices.Sorted(maps.Keys(alive)), " "), h.times+1
}

func (h *heard) last() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.names
}

const (
	every  = 2 * time.Second
	silent = 5 * time.Second
)

// watch runs a watch in the bubble of a test.
func watch(t *testing.T, store *memStore) *heard {
	h := &heard{}
	w := &Watch{Store: store, Every: every, Silent: silent, Heard: h.hear}
	go func() { assert.ErrorIs(t, w.Run(t.Context()), context.Canceled) }()
	return h
}

// live runs the beat of a process until stop is called; killed leaves the record.
func live(t *testing.T, store Store, key string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		assert.ErrorIs(t, Beat(ctx, Options{Store: store, Key: key, Every: every, Say: func() ([]byte, error) { return []byte("x"), nil }}), context.Canceled)
	}()
	return func() { cancel(); <-done }
}

// mortal is a store as a process has it that can be killed.
type mortal struct {
	*memStore
	killed atomic.Bool
}

func (m *mortal) Put(ctx context.Context, key string, value []byte) (uint64, error) {
	if m.killed.Load() {
		return 0, nil
	}
	return m.memStore.Put(ctx, key, value)
}

func (m *mortal) Delete(ctx context.Context, key string) error {
	if m.killed.Load() {
		return nil
	}
	return m.memStore.Delete(ctx, key)
}

func TestWhoIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &memStore{}
		victim := &mortal{memStore: store}
		h := watch(t, store)
		live(t, store, "a")
		time.Sleep(700 * time.Millisecond)
		live(t, store, "b")
		live(t, victim, "c")
		synctest.Wait()
		assert.Equal(t, "a b c", h.last())
		before := h.times
		time.Sleep(time.Hour)
		assert.Equal(t, before, h.times, "who says the same again is no news")

		victim.killed.Store(true)
		time.Sleep(silent - every)
		assert.Equal(t, "a b c", h.last())
		time.Sleep(2 * every)
		assert.Equal(t, "a b", h.last())
		assert.Equal(t, "a b", watchOnce(t, store), "who begins to watch now sees the same")
		victim.killed.Store(false)
		time.Sleep(every)
		assert.Equal(t, "a b c", h.last())

		// Nobody is silent because the store was away, however long.
		before = h.times
		store.leave(true)
		time.Sleep(time.Minute)
		store.leave(false)
		time.Sleep(time.Minute)
		assert.Equal(t, before, h.times)

		stop := live(t, store, "d")
		synctest.Wait()
		assert.Equal(t, "a b c d", h.last())
		stop()
		synctest.Wait()
		assert.Equal(t, "a b c", h.last(), "who stops takes the record away")
	})
}

// The watch breaks with the connection to the store, and is made again when some have said that they live and others not.
func TestNobodyIsSilentWhileTheWatchWasBroken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &memStore{}
		victim := &mortal{memStore: store}
		h := watch(t, store)
		live(t, store, "a")
		time.Sleep(every * 3 / 4)
		live(t, store, "b")
		live(t, victim, "c")
		time.Sleep(every)
		assert.Equal(t, "a b c", h.last())
		before := h.times
		for range 20 { // at any point between two beats
			store.leave(true)
			store.cut()
			time.Sleep(time.Minute + every/20)
			store.leave(false)
			time.Sleep(time.Minute)
		}
		assert.Equal(t, before, h.times)

		victim.killed.Store(true)
		store.cut()
		time.Sleep(silent + 2*every)
		assert.Equal(t, "a b", h.last(), "who died meanwhile is noticed")
	})
}

// The store leaves between two beats that were due together, and the one that it missed is the last to come back.
func TestAnOutageCountsAgainstNobody(t *testing.T) {
	p, start := newPulse(every, silent), time.Now()
	p.hear(kvstore.Change{Ready: true})
	const back = time.Minute
	for _, b := range []struct {
		key string
		at  time.Duration
	}{{"c", 0}, {"a", every / 4}, {"b", every}, {"a", back + every/4}, {"b", back + every}} {
		p.hear(kvstore.Change{Entry: kvstore.Entry{Key: b.key, Created: start.Add(b.at)}})
	}
	assert.Contains(t, p.alive(), "c")
	p.hear(kvstore.Change{Entry: kvstore.Entry{Key: "b", Created: start.Add(back + 2*every)}})
	assert.NotContains(t, p.alive(), "c", "it has missed a beat since")
}

func watchOnce(t *testing.T, store *memStore) string {
	h := watch(t, store)
	synctest.Wait()
	return h.last()
}

// The last one is not lost: nobody's beats say that time has passed.
func TestTheLastOneStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &memStore{}
		victim := &mortal{memStore: store}
		h := watch(t, store)
		live(t, victim, "a")
		time.Sleep(time.Minute)
		victim.killed.Store(true)
		time.Sleep(time.Hour)
		assert.Equal(t, "a", h.last())
	})
}

func TestWrongOptions(t *testing.T) {
	require.ErrorContains(t, Beat(t.Context(), Options{}), "required")
	require.ErrorContains(t, (&Watch{}).Run(t.Context()), "required")
}

// Against a real bucket.
func TestBucket(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	size, err := clustersize.Declare(1)
	require.NoError(t, err)
	bucket := kvstore.Open(js, "beats", kvstore.WithSize(size))
	_, err = bucket.Put(t.Context(), "other.c", nil)
	require.NoError(t, err)
	h := &heard{}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		w := &Watch{Store: bucket, Prefix: "live.", Every: time.Second, Silent: time.Minute, Heard: h.hear}
		assert.ErrorIs(t, w.Run(ctx), context.Canceled)
	})
	for _, key := range []string{"live.a", "live.b"} {
		running.Go(func() {
			assert.ErrorIs(t, Beat(ctx, Options{Store: bucket, Key: key, Every: time.Second, Say: func() ([]byte, error) { return []byte(key), nil }}), context.Canceled)
		})
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) { return h.last() == "live.a live.b", h.last() })
}
