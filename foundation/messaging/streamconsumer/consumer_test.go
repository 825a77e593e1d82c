package streamconsumer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"

	"github.com/mulgadc/spinifex/foundation/cloudtime"
)

// rig is the source, the target and the budget of a consumer. Records are numbered from 1, and have 7 keys.
type rig struct {
	t        *testing.T
	settings Settings
	respond  func(Batch) (Outcome, error)
	stop     func()
	clock    *cloudtime.Clock

	mu                  sync.Mutex
	records             []Record
	bounds              Bounds
	changed             chan struct{}
	checkpoint          Checkpoint
	log                 []string
	held, waits         int
	noMemory, noDiscard bool
}

func withRig(t *testing.T, test func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, changed: make(chan struct{})}
		r.settings = Settings{BatchSize: 4, Lanes: 1, BatchBytes: 6 << 20, Retries: -1}
		r.respond = func(Batch) (Outcome, error) { return Outcome{}, nil }
		test(t, r)
		r.stop()
		assert.Zero(t, r.held, "memory that was not returned")
	})
}

func (r *rig) locked(access func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	access()
}

func (r *rig) saved() (checkpoint Checkpoint) {
	r.locked(func() { checkpoint = r.checkpoint })
	return checkpoint
}

func (r *rig) start() {
	ctx, cancel := context.WithCancel(r.t.Context())
	c := &Consumer{Settings: r.settings, Source: r, Target: r, Memory: r, Clock: r.clock}
	c.Progress = func(checkpoint Checkpoint) { r.locked(func() { r.checkpoint = checkpoint }) }
	var running sync.WaitGroup
	running.Go(func() { c.Run(ctx, r.t.Context(), r.checkpoint) })
	r.stop = func() {
		cancel()
		running.Wait()
	}
}

func (r *rig) write(count int, data string) {
	r.locked(func() {
		for range count {
			r.bounds.Last++
			n := r.bounds.Last
			r.records = append(r.records,
				Record{Sequence: n, KeyHash: uint32(n % 7), Time: r.clock.Now(), Data: []byte(data)})
		}
		close(r.changed)
		r.changed = make(chan struct{})
	})
}

// after returns what the target has seen since the last call.
func (r *rig) after(d time.Duration) (log string) {
	<-time.After(d)
	synctest.Wait()
	r.locked(func() {
		log = strings.Join(r.log, " ")
		r.log = nil
	})
	return log
}

func (r *rig) note(format string, args ...any) {
	r.locked(func() { r.log = append(r.log, fmt.Sprintf(format, args...)) })
}

func numbers(records []Record) (all []uint64) {
	for _, record := range records {
		all = append(all, record.Sequence)
	}
	return all
}

func (r *rig) Wait(ctx context.Context, after uint64, timeout time.Duration) (bounds Bounds, err error) {
	var changed chan struct{}
	r.locked(func() {
		r.waits++
		bounds = r.bounds
		changed = r.changed
	})
	if bounds.Last <= after && !bounds.Closed {
		select {
		case <-changed:
		case <-ctx.Done():
		case <-time.After(timeout):
		}
	}
	r.locked(func() { bounds = r.bounds })
	return bounds, nil
}

func (r *rig) Read(_ context.Context, after uint64, limit int) (page []Record, err error) {
	r.locked(func() { page = slices.Clone(r.records[after:min(int(after)+limit, len(r.records))]) })
	return page, nil
}

func (r *rig) Filter(records []Record) []Record {
	return slices.DeleteFunc(records, func(record Record) bool { return string(record.Data) == "unwanted" })
}

func (r *rig) Handle(_ context.Context, b Batch) (Outcome, error) {
	switch {
	case b.Early:
		r.note("early=%d", len(b.Window.State))
	case b.Final:
		r.note("final=%d", len(b.Window.State))
	default:
		r.note("%v", numbers(b.Records))
	}
	return r.respond(b)
}

func (r *rig) Discard(_ context.Context, f Failure) (err error) {
	r.locked(func() {
		if r.noDiscard {
			err = errors.New("unavailable")
		}
	})
	if err == nil {
		r.note("%s%v*%d", f.Reason, numbers(f.Records), f.Attempts)
	}
	return err
}

func (r *rig) Expired(record Record) bool { return time.Since(record.Time) > time.Hour }
func (r *rig) Polled(err error)           { assert.NoError(r.t, err) }
func (r *rig) Missed()                    { r.note("missed") }
func (r *rig) Add(bytes int)              { r.locked(func() { r.held += bytes }) }

func (r *rig) DroppedWindow(reason string) { r.note("dropped=%s", reason) }

func (r *rig) TryTake(bytes int) bool {
	if !r.noMemory {
		r.Add(bytes)
	}
	return !r.noMemory
}

func TestConsumer_IsPromptAndPollsRarely(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.start()
		r.after(time.Minute)
		assert.Equal(t, 4, r.waits)
		r.write(6, "x")
		assert.Equal(t, "[1 2 3 4] [5 6]", r.after(0))
		r.write(2, "unwanted")
		assert.Empty(t, r.after(0))
		assert.Equal(t, Checkpoint{After: 8}, r.saved())
	})
}

func TestConsumer_BatchWindow(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.settings.BatchWindow = time.Minute
		r.start()
		r.write(2, "x")
		assert.Empty(t, r.after(30*time.Second))
		r.write(3, "x")
		r.write(1, "unwanted")
		assert.Equal(t, "[1 2 3 4]", r.after(59*time.Second))
		assert.EqualValues(t, 4, r.saved().After)
		assert.Equal(t, "[5]", r.after(time.Second))
	})
}

func TestConsumer_BacklogFillsBatchesWithinBudget(t *testing.T) {
	for noMemory, batches := range map[bool]int{false: 2, true: 300} {
		withRig(t, func(t *testing.T, r *rig) {
			r.noMemory = noMemory
			r.settings.BatchSize = 2500
			r.write(3000, "x")
			r.start()
			assert.Equal(t, batches, strings.Count(r.after(0), "["))
		})
	}
}

func TestConsumer_BatchBytes(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.settings.BatchBytes = 10
		r.write(3, "four")
		r.write(1, "far too large")
		r.write(1, "four")
		r.start()
		assert.Equal(t, "[1 2] [3] MaximumPayloadSizeExceeded[4]*0 [5]", r.after(0))
	})
}

func TestConsumer_FailingRecord(t *testing.T) {
	for want, c := range map[string]struct{ bisect, partial bool }{
		"[1 2 3 4] [1 2 3 4] RetryAttemptsExhausted[1 2 3 4]*2 [5]":         {},
		"[1 2 3 4] [3 4] [3 4] RetryAttemptsExhausted[3 4]*2 [5]":           {partial: true},
		"[1 2 3 4] [1 2] [3 4] [3] [3] RetryAttemptsExhausted[3]*2 [4] [5]": {bisect: true},
		"[1 2 3 4] [3 4] [3] [3] RetryAttemptsExhausted[3]*2 [4] [5]":       {bisect: true, partial: true},
	} {
		withRig(t, func(t *testing.T, r *rig) {
			r.settings.Retries = 1
			r.settings.Bisect = c.bisect
			r.respond = func(b Batch) (Outcome, error) {
				i := slices.Index(numbers(b.Records), 3)
				if c.partial && i >= 0 {
					return Outcome{Failed: true, Done: i}, nil
				}
				return Outcome{Failed: i >= 0}, nil
			}
			r.write(5, "x")
			r.start()
			assert.Equal(t, want, r.after(time.Minute))
		})
	}
}

func TestConsumer_ProgressRestoresRetries(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.settings.Retries = 1
		calls := 0
		r.respond = func(b Batch) (Outcome, error) {
			done := calls % 2 // every second call gets one record further
			calls++
			return Outcome{Failed: done < len(b.Records), Done: done}, nil
		}
		r.write(3, "x")
		r.start()
		assert.Equal(t, "[1 2 3] [1 2 3] [2 3] [2 3] [3] [3]", r.after(time.Minute))
	})
}

func TestConsumer_UnavailableTargetKeepsRecords(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.settings.Retries = 0
		r.noDiscard = true
		r.respond = func(Batch) (Outcome, error) { return Outcome{}, errors.New("throttled") }
		r.write(1, "x")
		r.start()
		assert.InDelta(t, 125, strings.Count(r.after(2*time.Hour), "[1]"), 5)
		assert.Zero(t, r.saved().After)
		r.locked(func() { r.noDiscard = false })
		assert.Equal(t, "RecordAgeExceeded[1]*0", r.after(time.Minute))
	})
}

func TestConsumer_TrimmedRecords(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.write(3, "x")
		r.bounds.Trimmed = 2
		r.start()
		assert.Equal(t, "missed [3]", r.after(time.Minute))
	})
}

func TestConsumer_KeepsKeyOrderAcrossRestarts(t *testing.T) {
	for seed := range uint64(30) {
		withRig(t, func(t *testing.T, r *rig) {
			random := rand.New(rand.NewPCG(seed, 0))
			draw := func(n int) (drawn int) {
				r.locked(func() { drawn = random.IntN(n) })
				return drawn
			}
			var running, peak int
			got := map[uint32][]uint64{}
			r.respond = func(b Batch) (Outcome, error) {
				r.locked(func() {
					running++
					peak = max(peak, running)
				})
				_ = retry.Sleep(t.Context(), time.Duration(draw(900))*time.Millisecond)
				done := min(draw(10), len(b.Records))
				r.locked(func() {
					running--
					for _, record := range b.Records[:done] {
						got[record.KeyHash] = append(got[record.KeyHash], record.Sequence)
					}
				})
				return Outcome{Failed: done < len(b.Records), Done: done}, nil
			}
			for range 20 {
				r.settings.Lanes = 1 + draw(5)
				r.settings.Bisect = draw(2) == 0
				r.write(draw(40), "x")
				r.start()
				r.after(time.Duration(draw(3000)) * time.Millisecond)
				r.stop()
			}
			r.start()
			r.after(30 * time.Minute)
			want := map[uint32][]uint64{}
			for _, record := range r.records {
				want[record.KeyHash] = append(want[record.KeyHash], record.Sequence)
			}
			require.Equal(t, want, got, "seed %d", seed)
			assert.Greater(t, peak, 1)
			assert.Equal(t, Checkpoint{After: r.bounds.Last}, r.saved())
		})
	}
}

func TestConsumer_TumblingWindows(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.settings.TumblingWindow = time.Minute
		r.respond = func(b Batch) (Outcome, error) {
			return Outcome{State: make([]byte, len(b.Window.State)+sizeOf(b.Records))}, nil
		}
		r.write(5, "x")
		r.after(time.Minute)
		r.write(1, "x")
		r.start()
		assert.Equal(t, "[1 2 3 4] [5] final=5 [6]", r.after(0), "a backlog is divided by the records' times")
		r.stop()
		r.write(1, "x")
		r.start()
		assert.Equal(t, "[7]", r.after(time.Minute))
		assert.Equal(t, "final=2", r.after(windowGrace))

		r.write(5, strings.Repeat("x", 300_000))
		assert.Equal(t, "[8 9 10 11] early=1200000 [12]", r.after(0))
		r.locked(func() { r.bounds.Closed = true })
		assert.Equal(t, "final=300000", r.after(longPoll))
	})
}

func TestConsumer_WrongClockClosesNoWindow(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.settings.TumblingWindow = time.Minute
		r.clock = cloudtime.New()
		r.clock.Set(time.Now(), time.Now().Add(-30*time.Minute))
		r.write(1, "x")
		r.start()
		assert.Equal(t, "[1]", r.after(time.Minute))
		assert.Contains(t, r.after(windowGrace), "final=")
	})
}

func TestConsumer_FailingFinalCall(t *testing.T) {
	for _, c := range []struct {
		retries int
		err     error
		want    string
	}{
		{retries: 1, want: "[1] final=1 final=1 dropped=" + RetriesExhausted},
		{retries: -1, want: "final=1 final=1 dropped=" + TooOld},
		{retries: 0, err: errors.New("throttled"), want: "final=1 final=1 dropped=" + TooOld},
	} {
		withRig(t, func(t *testing.T, r *rig) {
			r.settings.TumblingWindow = time.Minute
			r.settings.Retries = c.retries
			r.respond = func(b Batch) (Outcome, error) {
				if b.Final {
					return Outcome{Failed: true}, c.err
				}
				return Outcome{State: []byte("x")}, nil
			}
			r.write(1, "x")
			r.start()
			assert.Contains(t, r.after(2*time.Hour), c.want)
			assert.Nil(t, r.saved().Window)
			r.write(1, "x")
			assert.Equal(t, "[2]", r.after(0))
		})
	}
}
