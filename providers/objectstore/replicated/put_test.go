package replicated

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

const stall = 20 * time.Second

// delayedDisk keeps blobs in memory. Like a real sync, its delay ignores the context.
type delayedDisk struct {
	objectstore.Store
	delay time.Duration
	err   error
	blobs sync.Map
}

func (d *delayedDisk) Put(_ context.Context, key string, body io.Reader, _ int64) (int64, error) {
	data, err := io.ReadAll(body)
	<-time.After(d.delay)
	if err = errors.Join(err, d.err); err == nil {
		d.blobs.Store(key, string(data))
	}
	return int64(len(data)), err
}

func (d *delayedDisk) Get(_ context.Context, key string, _, _ int64) (io.ReadCloser, error) {
	data, found := d.blobs.Load(key)
	if !found {
		return nil, objectstore.ErrNotFound
	}
	return io.NopCloser(strings.NewReader(data.(string))), nil
}

// delayedStore returns responsive nodes named n0, n1 and so on. The first one is local.
func delayedStore(t *testing.T, delays ...time.Duration) Store {
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(func() {
		cancel()
		<-time.After(stall) // abandoned writes must end inside the bubble
	})
	var store Store
	for i, delay := range delays {
		n := &Node{name: fmt.Sprint("n", i), local: i == 0, store: &delayedDisk{delay: delay}}
		n.liveness.probing.Store(true) // there is no server to probe
		go func() {
			for ctx.Err() == nil {
				<-time.After(probeAfter)
				n.liveness.reads.Add(1)
			}
		}()
		store = append(store, n)
	}
	return store
}

// timedPut stores a blob, and returns how long that took and which nodes had it then.
func timedPut(t *testing.T, store Store, key string) (took time.Duration, holders []string) {
	start := time.Now()
	_, err := store.Put(t.Context(), key, strings.NewReader("data"), 4)
	require.NoError(t, err)
	for _, n := range store {
		if data, _ := n.store.(*delayedDisk).blobs.Load(key); data == "data" {
			holders = append(holders, n.name)
		}
	}
	return time.Since(start), holders
}

func TestPut_BypassesSlowDisk(t *testing.T) {
	for name, c := range map[string]struct {
		delays  []time.Duration
		holders []string
	}{
		"local":  {[]time.Duration{stall, 0, 0}, []string{"n1", "n2"}},
		"remote": {[]time.Duration{0, stall, 0}, []string{"n0", "n2"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := delayedStore(t, c.delays...)
				var total time.Duration
				for i := range 20 {
					took, holders := timedPut(t, store, fmt.Sprint("test/", i))
					assert.Equal(t, c.holders, holders)
					total += took
				}
				assert.Equal(t, slowAfter, total, "only one put waits for the slow disk")
			})
		})
	}
}

func TestPut_UsesRecoveredDiskAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := delayedStore(t, stall, 0, 0)
		timedPut(t, store, "test/first")
		<-time.After(avoidFor)
		store[0].store = &delayedDisk{}
		_, holders := timedPut(t, store, "test/second")
		assert.Contains(t, holders, "n0")
	})
}

func TestPut_WaitsForSlowDiskThatIsNeeded(t *testing.T) {
	for name, arrange := range map[string]func(Store) Store{
		"two nodes": func(s Store) Store { return s[:2] },
		"only node in another zone": func(s Store) Store {
			s[0].Zone, s[1].Zone, s[2].Zone = "a", "b", "a"
			return s
		},
		"third disk is full": func(s Store) Store {
			s[2].store = &delayedDisk{err: objectstore.ErrFull}
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := arrange(delayedStore(t, 0, stall, 0))
				for i := range 5 {
					_, holders := timedPut(t, store, fmt.Sprint("test/", i))
					assert.Equal(t, []string{"n0", "n1"}, holders)
				}
			})
		})
	}
}

func TestPut_FailsWithOneCopyOfThree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := delayedStore(t, 0, 0, 0)
		for _, n := range store[1:] {
			n.store = &delayedDisk{delay: 2 * slowAfter, err: objectstore.ErrFull}
		}
		_, err := store.Put(t.Context(), "test/blob", strings.NewReader("data"), 4)
		assert.ErrorIs(t, err, objectstore.ErrFull)
	})
}
