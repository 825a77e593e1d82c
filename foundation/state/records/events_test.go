package records_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/eventstest"
)

// start runs the records of one process until stop is called or the test ends.
func start(t *testing.T, js jetstream.JetStream, opts records.Options) (r *records.Records, stop func()) {
	opts.Bucket = kvstore.Open(js, "things")
	opts.Kinds = kinds()
	r = records.New(opts)
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return r, stop
}

// brokenBus returns a bus that cannot publish, because its stream's name is invalid.
func brokenBus(js jetstream.JetStream) *events.Bus {
	config := events.StreamConfig()
	config.Stream = "in valid"
	return events.NewBus(streamlog.New(js, clustersize.Size{}, config), "r-1", func() bool { return true })
}

type counted struct {
	N       int    `json:"n"`
	Padding string `json:"padding,omitempty"`
}

func countEvent(n int) events.Event {
	return events.Event{Account: alice, Source: "test", DetailType: "Counted", Detail: counted{N: n}}
}

func change(t *testing.T, r *records.Records, decide func(*records.Tx) error) error {
	_, err := records.Change(t.Context(), r, func(tx *records.Tx) (any, error) { return nil, decide(tx) }, alice)
	return err
}

// increment raises a counter and emits its new value.
func increment(tx *records.Tx) error {
	counter := records.Edit[thing](tx, alice, "counter")
	if counter == nil {
		counter = &thing{Account: alice, ID: "counter"}
	}
	counter.N++
	tx.Put(counter)
	tx.Emit(countEvent(counter.N))
	return nil
}

// published returns the numbers in the stream once everything has settled.
func published(t *testing.T, bus *events.Bus) []int {
	<-time.After(10 * time.Second) // virtual time
	var numbers []int
	for _, e := range eventstest.Stored(t, bus, "") {
		var detail counted
		require.NoError(t, json.Unmarshal(e.Detail, &detail))
		numbers = append(numbers, detail.N)
	}
	return numbers
}

func oneTo(n int) []int {
	var numbers []int
	for i := range n {
		numbers = append(numbers, i+1)
	}
	return numbers
}

func TestEmit_Envelope(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		bus := eventstest.NewBus(js, "r-1")
		r, _ := start(t, js, records.Options{Events: bus})
		require.NoError(t, change(t, r, func(tx *records.Tx) error { tx.Emit(countEvent(7)); return nil }))
		committed := time.Now()

		e := eventstest.Await(t, bus, alice, 1)[0]
		assert.Less(t, time.Since(committed), time.Second, "the writer relays without delay")
		assert.Regexp(t, `^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`, e.ID)
		assert.WithinDuration(t, committed, e.Time, 2*time.Second)
		encoded, err := json.Marshal(e)
		require.NoError(t, err)
		assert.JSONEq(t, fmt.Sprintf(`{"version": "0", "id": %q, "detail-type": "Counted", "source": "test",
			"account": %q, "time": %q, "region": "r-1", "resources": [], "detail": {"n": 7}}`,
			e.ID, alice, e.Time.Format("2006-01-02T15:04:05Z")), string(encoded))
	})
}

func TestEmit_FailedChangeEmitsNothing(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		bus := eventstest.NewBus(js, "r-1")
		r, _ := start(t, js, records.Options{Events: bus})
		bucket := kvstore.Open(js, "things")
		deposed, err := bucket.Fence(t.Context(), "lease", kvsync.Token{Generation: 1})
		require.NoError(t, err)
		_, err = bucket.Fence(t.Context(), "lease", kvsync.Token{Generation: 2})
		require.NoError(t, err)

		emitting := func(e events.Event) func(*records.Tx) error {
			return func(tx *records.Tx) error { tx.Emit(e); return nil }
		}
		oversized := counted{Padding: strings.Repeat("x", events.MaxSize)}
		for want, spoil := range map[string]func(*records.Tx) error{
			"rejected":        func(*records.Tx) error { return errors.New("rejected") },
			"fenced":          func(tx *records.Tx) error { tx.Guard(deposed); return nil },
			"is not part":     emitting(events.Event{Account: bob, Source: "s", DetailType: "d", Detail: counted{}}),
			"are required":    emitting(events.Event{Account: alice, Detail: counted{}}),
			"a JSON object":   emitting(events.Event{Account: alice, Source: "s", DetailType: "d"}),
			"limit is 262144": emitting(events.Event{Account: alice, Source: "s", DetailType: "d", Detail: oversized}),
		} {
			err := change(t, r, func(tx *records.Tx) error { return errors.Join(increment(tx), spoil(tx)) })
			assert.ErrorContains(t, err, want)
		}
		assert.Empty(t, published(t, bus))
		assert.Zero(t, r.Snapshot(alice).Len("thing"))
	})
}

func TestEmit_ConcurrentWritersKeepOrderAndReuseSlots(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		bus := eventstest.NewBus(js, "r-1")
		var processes []*records.Records
		for range 3 {
			own := testkit.NewJetStream(t, testkit.Connect(t, srv))
			r, _ := start(t, own, records.Options{Events: eventstest.NewBus(own, "r-1")})
			processes = append(processes, r)
		}
		const rounds = 20
		for range rounds {
			var writers sync.WaitGroup
			for _, r := range processes {
				writers.Go(func() { assert.NoError(t, change(t, r, increment)) })
			}
			writers.Wait()
			<-time.After(300 * time.Millisecond)
		}
		assert.Equal(t, oneTo(rounds*len(processes)), published(t, bus))

		bucket := kvstore.Open(js, "things")
		messages, sequence, err := bucket.Size(t.Context())
		require.NoError(t, err)
		assert.LessOrEqual(t, int(messages), 4+len(processes), "version, barrier, mark, counter and the slots")
		<-time.After(time.Minute)
		_, later, err := bucket.Size(t.Context())
		require.NoError(t, err)
		assert.Equal(t, sequence, later, "an idle outbox writes nothing")
	})
}

func TestRelay_CollectsEventsOnlyWhileBusy(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		bus := eventstest.NewBus(js, "r-1")
		r, _ := start(t, js, records.Options{Events: bus})
		write := func() {
			require.NoError(t, change(t, r, increment))
			<-time.After(5 * time.Millisecond)
		}
		for range 20 {
			write()
		}
		assert.NotEmpty(t, r.EventBacklog())
		assert.Equal(t, oneTo(20), published(t, bus))

		write()
		assert.Empty(t, r.EventBacklog())
	})
}

func TestRelay_AnotherProcessTakesOver(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		writer, crash := start(t, js, records.Options{Events: brokenBus(js)})
		for range 70 { // more than one batch of slots
			require.NoError(t, change(t, writer, increment), "changes do not depend on the stream")
		}
		_, err := writer.Read(t.Context(), alice)
		require.NoError(t, err)
		require.Len(t, writer.EventBacklog(), 1)
		assert.Equal(t, 70, writer.EventBacklog()[0].Events)
		crash()

		// The writer may also have died between publishing an event and freeing its slot.
		bus := eventstest.NewBus(js, "r-1")
		first, err := kvstore.Open(js, "things").Get(t.Context(), alice+".outbox.0")
		require.NoError(t, err)
		var slot struct{ Events []events.Envelope }
		require.NoError(t, json.Unmarshal(first.Value, &slot))
		require.NoError(t, bus.Publish(t.Context(), slot.Events[0]))

		successor, _ := start(t, js, records.Options{Events: bus})
		start(t, js, records.Options{Events: bus})
		assert.Equal(t, oneTo(70), published(t, bus))
		assert.Empty(t, successor.EventBacklog())
	})
}

func TestRelay_UnreadableSlotDoesNotBlock(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		_, err := kvstore.Open(js, "things").Put(t.Context(), alice+".outbox.0", []byte("{"))
		require.NoError(t, err)
		bus := eventstest.NewBus(js, "r-1")
		r, _ := start(t, js, records.Options{Events: bus})
		require.NoError(t, change(t, r, increment))
		assert.Equal(t, []int{1}, published(t, bus))
		assert.Empty(t, r.EventBacklog())
	})
}

func TestEmit_MoreThanOneMessageHolds(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		bus := eventstest.NewBus(js, "r-1")
		r, _ := start(t, js, records.Options{Events: bus})
		require.NoError(t, change(t, r, func(tx *records.Tx) error {
			for _, n := range oneTo(8) {
				e := countEvent(n)
				e.Detail = counted{N: n, Padding: strings.Repeat("x", 200<<10)}
				tx.Emit(e)
			}
			return nil
		}))
		assert.Equal(t, oneTo(8), published(t, bus))
	})
}

func TestEmit_DisabledWritesNoSlot(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		log := streamlog.New(js, clustersize.Size{}, events.StreamConfig())
		bus := events.NewBus(log, "r-1", func() bool { return false })
		r, _ := start(t, js, records.Options{Events: bus})
		awaitStart(t, r)
		require.NoError(t, change(t, r, increment))
		_, sequence, err := kvstore.Open(js, "things").Size(t.Context())
		require.NoError(t, err)
		assert.Empty(t, published(t, bus))
		mark, err := kvstore.Open(js, "things").Get(t.Context(), alice+".mark")
		require.NoError(t, err)
		assert.Equal(t, r.Snapshot(alice).Rev("thing", "counter")+1, mark.Rev, "the batch has no slot")
		assert.Equal(t, mark.Rev, sequence)
	})
}

func TestDeriveEvents_SeesBeforeAndAfter(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		bus := eventstest.NewBus(js, "r-1")
		number := func(record any) int {
			if record == nil {
				return 0
			}
			return record.(*thing).N
		}
		derive := func(_ *records.Snapshot, before, after any) []events.Event {
			return []events.Event{countEvent(10*number(before) + number(after))}
		}
		r, _ := start(t, js, records.Options{Events: bus, DeriveEvents: derive})
		add(t, r, alice, "a", 1)
		add(t, r, alice, "a", 2)
		add(t, r, alice, "a", 2) // no change
		require.NoError(t, change(t, r, func(tx *records.Tx) error {
			tx.Delete(&thing{Account: alice, ID: "a"})
			return nil
		}))
		assert.Equal(t, []int{1, 12, 20}, published(t, bus))
	})
}

func TestDeriveEvents_InvalidEventDoesNotFailTheChange(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		bus := eventstest.NewBus(js, "r-1")
		derive := func(*records.Snapshot, any, any) []events.Event {
			return []events.Event{{Account: alice}, countEvent(1)}
		}
		r, _ := start(t, js, records.Options{Events: bus, DeriveEvents: derive})
		add(t, r, alice, "a", 1)
		assert.Equal(t, []int{1}, published(t, bus))
	})
}

func TestWatchers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		r, _ := start(t, js, records.Options{Events: eventstest.NewBus(js, "r-1")})
		first, second := make(chan string, 10), make(chan string, 10)
		stopFirst := r.OnChange(func(account string) { first <- account })
		r.OnChange(func(account string) { second <- account })
		woken := make(chan struct{}, 10)
		ctx, cancel := context.WithCancel(t.Context())
		var watch sync.WaitGroup
		watch.Go(func() {
			assert.ErrorIs(t, r.Watch(ctx, func() { woken <- struct{}{} }), context.Canceled)
		})
		synctest.Wait()
		assert.Len(t, woken, 1, "Watch calls once at its start")

		require.NoError(t, change(t, r, increment))
		<-time.After(time.Second)
		stopFirst()
		cancel()
		watch.Wait()
		add(t, r, bob, "b", 1)
		assert.Equal(t, alice, <-first)
		assert.Equal(t, alice, <-second)
		assert.Equal(t, bob, <-second, "freeing a slot is no change")
		assert.Empty(t, first)
		assert.Len(t, woken, 2)
	})
}
