package markers

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/foundation/state/markers"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	keys  = flag.Int("keys", 100_000, "keys to create and delete in each test")
	kills = flag.Int("kills", 200, "processes to kill in each test, at least")
)

const (
	// life is how long a retired marker stays: short, so that most crashes come after many have expired.
	life = 3 * time.Second
	// A group is the keys that one batch creates or deletes.
	groupKeys = 50
	// lag is the number of groups between the creation of a group and its deletion. Their values and markers are
	// then in different blocks of the server, which hold 4 MiB: these are the "old" keys.
	lag = 100
	// Beside each group one value is written that stays. It keeps the blocks more than half live, so that the server
	// does not compact the deleted values away. There are stayers such keys, which are rewritten in turn.
	stayers     = 200
	stayerBytes = 48 << 10
	writers     = 4
)

func TestKillDuringRetirement_OneReplica(t *testing.T)    { killDuringRetirement(t, 1) }
func TestKillDuringRetirement_ThreeReplicas(t *testing.T) { killDuringRetirement(t, 3) }

func killDuringRetirement(t *testing.T, replicas int) {
	testkit.RequireFull(t)
	s := startServers(t, replicas)
	js := s.connect()
	w := &workload{t: t, bucket: s.open(js), deleted: map[string]bool{}}
	retry(t, func(ctx context.Context) error { _, err := w.bucket.Barrier(ctx); return err })
	var retired atomic.Int64
	stopWalking := startWalking(t, s.open(js), w.deletes, &retired)
	defer stopWalking()

	// The kills are spread over the work, and each falls at a random point of its share.
	groups := *keys / groupKeys
	steps := groups + lag
	for next, round := 0, 0; next < steps; round++ {
		victims := []int{rand.N(replicas)}
		if replicas > 1 && round%3 == 0 {
			victims = rand.Perm(replicas)
		}
		end := min(steps, max(next+1, steps*(s.kills+len(victims)) / *kills))
		w.run(next, end, groups, func() { s.crash(victims...) })
		next = end
		w.check(s.open(js))
		if round%5 == 4 {
			t.Logf("%d keys deleted, %d markers retired, %d kills", len(w.deleted), retired.Load(), s.kills)
		}
	}
	require.GreaterOrEqual(t, s.kills, *kills)
	t.Logf("%d keys deleted, %d kills, %d markers retired meanwhile", len(w.deleted), s.kills, retired.Load())
	require.Positive(t, retired.Load(), "the walk did not run during the kills")

	stopWalking()
	retry(t, func(ctx context.Context) error {
		b := s.open(js)
		if err := b.RetireMarkers(ctx, life, count(&retired)); err != nil {
			return err
		}
		census, err := b.CountMarkers(ctx)
		if err == nil && census.Markers > 0 {
			err = fmt.Errorf("%d markers are left", census.Markers)
		}
		return err
	})
	awaitExpiry(t, w.bucket, stayers+1) // and the barrier
	s.crash(rand.Perm(replicas)...)
	for i := range replicas {
		s.lead(js, i)
		w.check(s.open(js))
	}
	t.Logf("%d kills and %d retired markers in all", s.kills, retired.Load())
}

func count(retired *atomic.Int64) func(natskv.Retired) {
	return func(batch natskv.Retired) { retired.Add(int64(batch.Markers)) }
}

// startWalking walks the bucket after every markers.Threshold deletes, until stop is called. A walk that fails, as it
// does when a server is killed, is started again.
func startWalking(t *testing.T, b *kvstore.Bucket, deletes func() int, retired *atomic.Int64) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var walker sync.WaitGroup
	walker.Go(func() {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for walked := 0; ctx.Err() == nil; <-tick.C {
			n := deletes()
			if n-walked > markers.Threshold && b.RetireMarkers(ctx, life, count(retired)) == nil {
				walked = n
			}
		}
	})
	return func() {
		cancel()
		walker.Wait()
	}
}

func awaitExpiry(t *testing.T, b *kvstore.Bucket, live uint64) {
	testkit.Eventually(t, patience, func() (bool, string) {
		messages, _, err := b.Size(t.Context())
		return err == nil && messages <= live, fmt.Sprint(messages, " messages, error: ", err)
	})
}

// workload creates and deletes keys, and knows what the bucket must have.
type workload struct {
	t      *testing.T
	bucket *kvstore.Bucket

	mu sync.Mutex
	// Everything below is protected by mu.
	live    []string
	deleted map[string]bool
	stayers [stayers]int // one more than the step that wrote each last
}

func (w *workload) deletes() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.deleted)
}

// run carries out steps concurrently, and calls crash once while they are under way.
func (w *workload) run(from, to, groups int, crash func()) {
	todo := make(chan int)
	var running sync.WaitGroup
	for range writers {
		running.Go(func() {
			for step := range todo {
				w.step(step, groups)
			}
		})
	}
	crashAt := from + rand.N(to-from)
	for step := from; step < to; step++ {
		todo <- step
		if step == crashAt {
			crash()
		}
	}
	close(todo)
	running.Wait()
}

// step creates one group and deletes an earlier one. Half of a group is deleted at once instead: the "new" keys.
func (w *workload) step(step, groups int) {
	if step < groups {
		w.write(step, 0, groupKeys, false)
		w.write(step, 0, groupKeys/2, true)
	}
	if step >= lag {
		w.write(step-lag, groupKeys/2, groupKeys, true)
	}
	w.send([]kvstore.Write{{Key: stayerKey(step % stayers), Value: stayerValue(step)}})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stayers[step%stayers] = step + 1
}

func stayerKey(i int) string { return fmt.Sprint("stays.", i) }

func stayerValue(step int) []byte { return fmt.Appendf(nil, "%-*d", stayerBytes, step) }

func (w *workload) write(group, from, to int, remove bool) {
	var writes []kvstore.Write
	for i := from; i < to; i++ {
		key := fmt.Sprintf("thing.%d-%d", group, i)
		writes = append(writes, kvstore.Write{Key: key, Value: []byte(key), Delete: remove})
	}
	w.send(writes)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, write := range writes {
		if remove {
			w.deleted[write.Key] = true
		} else {
			w.live = append(w.live, write.Key)
		}
	}
	w.live = slices.DeleteFunc(w.live, func(key string) bool { return remove && w.deleted[key] })
}

// send repeats a batch until it is acknowledged. An unacknowledged try could land after a later write of the same key,
// so the batch is tied to the revision that its first key has.
func (w *workload) send(writes []kvstore.Write) {
	deadline := time.Now().Add(patience)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
		first, err := w.bucket.Get(ctx, writes[0].Key)
		if err == nil || errors.Is(err, kvstore.ErrNotFound) {
			writes[0].Expect = &first.Rev
			_, err = w.bucket.Batch(ctx, writes)
		}
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			w.t.Errorf("write %s: %v", writes[0].Key, err)
			return
		}
		<-tick.C
	}
}

// check compares the bucket with what was acknowledged. No step is under way.
func (w *workload) check(b *kvstore.Bucket) {
	w.t.Helper()
	var heads []kvstore.Entry
	retry(w.t, func(ctx context.Context) (err error) {
		heads, err = b.Heads(ctx, "")
		return err
	})
	var things, back []string
	for _, e := range heads {
		if w.deleted[e.Key] {
			back = append(back, e.Key)
		} else if strings.HasPrefix(e.Key, "thing.") {
			things = append(things, e.Key)
		}
	}
	require.Empty(w.t, back, "deleted keys are back")
	slices.Sort(w.live)
	require.True(w.t, slices.Equal(w.live, things), "%d live keys, want %d", len(things), len(w.live))
	i := rand.N(stayers)
	if w.stayers[i] == 0 {
		return
	}
	var stayer kvstore.Entry
	retry(w.t, func(ctx context.Context) (err error) {
		stayer, err = b.Get(ctx, stayerKey(i))
		return err
	})
	require.Equal(w.t, fmt.Sprint(w.stayers[i]-1), strings.TrimSpace(string(stayer.Value)))
}
