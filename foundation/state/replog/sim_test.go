package replog_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/replog"
)

const defaultSchedules = 50

var (
	simSeed      = flag.Uint64("sim.seed", 1, "first seed of TestSim")
	simSchedules = flag.Int("sim.schedules", defaultSchedules, "schedules of TestSim; 1 prints every commit")
)

// TestSim has writers compete for a log that loses and delays messages, is trimmed and runs full. Once the last late
// request has arrived, it compares what each writer was told with what the log has stored.
func TestSim(t *testing.T) {
	seen := map[string]int{}
	for seed := *simSeed; seed < *simSeed+uint64(*simSchedules); seed++ {
		synctest.Test(t, func(t *testing.T) {
			defer func() {
				if t.Failed() {
					t.Logf("repeat with -sim.seed=%d -sim.schedules=1", seed)
				}
			}()
			for _, w := range simulate(t, seed) {
				w.checkReplayed(t)
				for _, c := range w.commits {
					outcome := c.check(t, w.server.history)
					seen[outcome]++
					if *simSchedules == 1 {
						t.Logf("%s after %d: %s", c.record, c.after, outcome)
					}
				}
			}
		})
	}
	t.Log(seen)
	for _, outcome := range []string{
		"committed", "lost race", "full", "too large", "cancelled, stored", "cancelled, absent",
		"trimmed, stored", "trimmed, absent", "refused later, stored", "refused later, absent",
	} {
		if seen[outcome] == 0 && *simSchedules >= defaultSchedules {
			t.Errorf("no commit had the outcome %q", outcome)
		}
	}
}

func simulate(t *testing.T, seed uint64) []*writer {
	random := rand.New(rand.NewPCG(seed, 0))
	s := &server{}
	faultRate := []float64{0, 0.02, 0.1, 0.2}[random.IntN(4)]
	writers := make([]*writer, 1+random.IntN(4))
	var running sync.WaitGroup
	for i := range writers {
		w := &writer{
			client:    client{server: s, seed: random.Uint64(), faultRate: faultRate},
			random:    rand.New(rand.NewPCG(seed, uint64(i)+1)),
			readAhead: []int{0, 1, 4, 16}[random.IntN(4)],
		}
		writers[i] = w
		running.Go(func() {
			for round := range 30 {
				time.Sleep(time.Duration(w.random.Int64N(int64(10 * time.Millisecond))))
				w.replay(t)
				w.commit(t.Context(), fmt.Sprintf("writer %d round %d", i, round))
			}
		})
	}
	ctx, stop := context.WithCancel(t.Context())
	s.requests.Go(func() { disturb(ctx, s, random) })
	running.Wait()
	stop()
	s.requests.Wait()
	return writers
}

// disturb trims the log, and switches its storage limit on and off, until ctx ends.
func disturb(ctx context.Context, s *server, random *rand.Rand) {
	for ctx.Err() == nil {
		time.Sleep(time.Duration(random.Int64N(int64(requestTimeout))))
		s.mu.Lock()
		s.full = random.IntN(6) == 0
		if keep := 1 + random.IntN(4); random.IntN(3) == 0 && len(s.history) > keep {
			s.trimmed = max(s.trimmed, uint64(len(s.history)-keep))
		}
		s.mu.Unlock()
	}
}

type writer struct {
	client
	random    *rand.Rand
	readAhead int
	position  uint64
	replayed  []replog.Record
	commits   []commit
}

// replay advances the writer until it reaches the end of the log or a read fails.
func (w *writer) replay(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
	defer cancel()
	end := w.server.end()
	for record, err := range replog.Replay(ctx, w.Next, w.position, w.readAhead) {
		if gap, ok := errors.AsType[*replog.TrimmedError](err); ok {
			firstKept := w.server.next(0).number
			if gap.First != w.position+1 || gap.Last < gap.First || gap.Last >= firstKept {
				t.Errorf("Replay at %d of a log that begins at %d: %v", w.position, firstKept, gap)
			}
			w.position = gap.Last
		}
		if err != nil {
			return
		}
		if record.Number != w.position+1 {
			t.Errorf("Replay yielded record %d after %d", record.Number, w.position)
		}
		w.position = record.Number
		w.replayed = append(w.replayed, record)
	}
	if w.position < end {
		t.Errorf("Replay ended at %d, but the log had %d records before it began", w.position, end)
	}
}

func (w *writer) checkReplayed(t *testing.T) {
	for _, record := range w.replayed {
		if want := w.server.history[record.Number-1]; string(record.Data) != want {
			t.Errorf("Replay yielded %q as record %d, want %q", record.Data, record.Number, want)
		}
	}
}

func (w *writer) commit(ctx context.Context, record string) {
	const patient = time.Minute
	limit := patient
	switch w.random.IntN(20) {
	case 0:
		record += strings.Repeat(".", maxRecordBytes)
	case 1, 2:
		limit = time.Duration(w.random.Int64N(int64(5 * time.Millisecond)))
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	w.refusals = 0
	err := replog.Commit(ctx, &w.client, w.position, []byte(record), requestTimeout)
	w.commits = append(w.commits, commit{
		record:    record,
		after:     w.position,
		err:       err,
		cancelled: ctx.Err() != nil && limit != patient,
		refused:   w.refusals > 0 && ctx.Err() == nil,
	})
	if err == nil {
		w.position++
	}
}

// commit is a call of Commit with its result.
type commit struct {
	record string
	after  uint64
	err    error
	// cancelled and refused justify an unknown outcome.
	cancelled, refused bool
}

// check compares the result with the log's history, and returns the name of the outcome.
func (c commit) check(t *testing.T, history []string) string {
	stored := slices.Contains(history, c.record)
	if stored && (history[c.after] != c.record || slices.Contains(history[c.after+1:], c.record)) {
		t.Fatalf("%q is stored under another number than %d", c.record, c.after+1)
	}
	if c.err == nil {
		if !stored {
			t.Fatalf("%q was acknowledged, but is not in the log", c.record)
		}
		return "committed"
	}
	unknown := errors.Is(c.err, replog.ErrUnknownOutcome)
	rejections := map[string]error{
		"lost race": replog.ErrLostRace, "full": replog.ErrFull, "too large": replog.ErrTooLarge,
	}
	for outcome, rejection := range rejections {
		if !errors.Is(c.err, rejection) {
			continue
		}
		if stored || unknown {
			t.Fatalf("%q was reported as not written (stored: %t): %v", c.record, stored, c.err)
		}
		return outcome
	}
	state := "absent"
	if stored {
		state = "stored"
	}
	switch {
	case unknown && errors.Is(c.err, replog.ErrTrimmed):
		return "trimmed, " + state
	case unknown && c.cancelled:
		return "cancelled, " + state
	case unknown && c.refused:
		return "refused later, " + state
	}
	t.Fatalf("Commit gave up on %q without a reason: %v", c.record, c.err)
	return ""
}
