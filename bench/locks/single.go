package locks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	rounds   = 40
	perRound = 50
	warmUp   = 200
	// renewals are timed at the pace of a lease with this time to live: one each 40 ms.
	renewTTL  = 240 * time.Millisecond
	renewTime = 6 * time.Second
)

// renewals records how long the writes took that renewed a lease.
type renewals struct {
	mu    sync.Mutex
	times []time.Duration
}

// Record implements kvsync.Recorder.
func (r *renewals) Record(e kvsync.Event) {
	if e.Kind != kvsync.EventRenewed {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.times = append(r.times, e.Latency)
}

func (r *renewals) take() []time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	taken := r.times
	r.times = nil
	return taken
}

// single holds the durations of each kind of operation on one replica.
type single struct {
	*Client
	renewals *renewals

	cas, deletes, reads, warm, fresh, released, renewed, paced []time.Duration

	sent  [3][]uint64 // messages of each warm, fresh and released pair
	kept  uint64      // messages of all renewals
	cells int         // names used for keys never seen
}

// Places in sent.
const (
	warmPairs = iota
	freshPairs
	releasedPairs
)

// Single measures on a server of one replica what a lease costs against a raw compare-and-swap, and
// adds the rows and goals to the report.
func Single(ctx context.Context, urls []string, r *report.Report) error {
	events := &renewals{}
	c, err := Connect(ctx, 1, urls, kvstore.WithRecorder(events))
	if err != nil {
		return err
	}
	defer c.Close()
	other, err := Connect(ctx, 1, urls)
	if err != nil {
		return err
	}
	defer other.Close()
	b := &single{Client: c, renewals: events}
	if err := b.measure(ctx, other); err != nil {
		return err
	}
	b.report(r)
	return nil
}

func (b *single) measure(ctx context.Context, other *Client) error {
	raw, err := b.Raw(ctx, "bench.raw")
	if err != nil {
		return err
	}
	lease := kvsync.NewLease(b.Bucket, "bench.warm", "bench/holder", time.Minute)
	for range warmUp {
		if err := errors.Join(raw.CAS(ctx), Pair(ctx, lease)); err != nil {
			return err
		}
	}
	for range rounds {
		if err := errors.Join(b.round(ctx, raw, lease), b.coldRound(ctx, other)); err != nil {
			return err
		}
	}
	return b.measureRenewals(ctx, raw)
}

// round times each kind a few times.
func (b *single) round(ctx context.Context, raw *RawKey, lease *kvsync.Lease) error {
	for range perRound {
		err := errors.Join(
			Timed(&b.cas, func() error { return raw.CAS(ctx) }),
			b.pair(ctx, lease, &b.warm, warmPairs),
			Timed(&b.deletes, func() error { return raw.Delete(ctx) }),
			Timed(&b.reads, func() error { return raw.Read(ctx) }),
		)
		if err != nil {
			return err
		}
	}
	return nil
}

// coldRound times pairs on keys that this process has never seen: new ones, and then ones that another
// process has released. Each kind comes in a row, as it does in life: how the last was found is
// how the next is tried.
func (b *single) coldRound(ctx context.Context, other *Client) error {
	lease := func(c *Client, kind string, i int) *kvsync.Lease {
		return kvsync.NewLease(c.Bucket, fmt.Sprintf("bench.%s.%d", kind, i), "bench/holder", time.Minute)
	}
	first := b.cells
	b.cells += perRound
	for i := range perRound {
		if err := Pair(ctx, lease(other, "released", first+i)); err != nil {
			return err
		}
	}
	for i := range perRound {
		if err := b.pair(ctx, lease(b.Client, "fresh", first+i), &b.fresh, freshPairs); err != nil {
			return err
		}
	}
	for i := range perRound {
		if err := b.pair(ctx, lease(b.Client, "released", first+i), &b.released, releasedPairs); err != nil {
			return err
		}
	}
	return nil
}

// pair times one pair and counts its messages.
func (b *single) pair(ctx context.Context, lease *kvsync.Lease, into *[]time.Duration, kind int) error {
	before := b.Conn.Stats().OutMsgs
	err := Timed(into, func() error { return Pair(ctx, lease) })
	b.sent[kind] = append(b.sent[kind], b.Conn.Stats().OutMsgs-before)
	return err
}

// measureRenewals holds a lease that renews itself, and sends raw writes at the same pace beside it.
func (b *single) measureRenewals(ctx context.Context, raw *RawKey) error {
	lease := kvsync.NewLease(b.Bucket, "bench.renewed", "bench/holder", renewTTL)
	token, err := lease.TryLock(ctx)
	if err != nil {
		return err
	}
	b.renewals.take()
	before := b.Conn.Stats().OutMsgs
	pace := time.NewTicker(renewTTL / 6)
	defer pace.Stop()
	end := time.After(renewTime)
	for running := true; running; {
		select {
		case <-pace.C:
			if err := Timed(&b.paced, func() error { return raw.CAS(ctx) }); err != nil {
				return err
			}
		case <-lease.Lost():
			return errors.New("the lease was lost: the machine is too busy to measure")
		case <-end:
			running = false
		}
	}
	b.renewed = b.renewals.take()
	b.kept = b.Conn.Stats().OutMsgs - before - uint64(len(b.paced))
	lease.Unlock(ctx, token)
	return nil
}

func (b *single) report(r *report.Report) {
	cas, paced := report.Median(b.cas), report.Median(b.paced)
	r.Columns = report.TimesColumns()
	for _, row := range []struct {
		name  string
		times []time.Duration
		to    string
		base  []time.Duration
	}{
		{"R1 raw CAS", b.cas, "R1 raw CAS", b.cas},
		{"R1 raw delete", b.deletes, "R1 raw CAS", b.cas},
		{"R1 raw read at the stream leader", b.reads, "R1 raw CAS", b.cas},
		{"R1 TryLock+Unlock, warm", b.warm, "R1 raw CAS", b.cas},
		{"R1 TryLock+Unlock, key never written", b.fresh, "R1 raw CAS", b.cas},
		{"R1 TryLock+Unlock, key another process released", b.released, "R1 raw CAS", b.cas},
		{"R1 raw CAS, one each 40 ms", b.paced, "such a raw CAS", b.paced},
		{"R1 renewal, one each 40 ms", b.renewed, "such a raw CAS", b.paced},
	} {
		r.Rows = append(r.Rows, report.TimesRow(row.name, row.times, row.to, row.base))
		if !strings.HasPrefix(row.name, "R1 raw") {
			r.Time(row.name, report.Median(row.times))
		}
	}
	pairTime := report.Median(b.warm)
	r.Goals = append(r.Goals,
		report.Goal{What: "R1: TryLock+Unlock of one raw CAS", Value: report.Ratio(pairTime, cas), Limit: 2.5},
		report.Goal{What: "R1: the same, cold, on a key never written", Value: report.Ratio(report.Median(b.fresh), cas), Limit: 3},
		report.Goal{What: "R1: the same, cold, on a key that another process released", Value: report.Ratio(report.Median(b.released), cas), Limit: 3},
		report.Goal{What: "R1: TryLock+Unlock of the two raw writes it is made of", Value: report.Ratio(pairTime, cas+report.Median(b.deletes)), Limit: 1.1},
		report.Goal{What: "R1: renewal of one raw CAS", Value: report.Ratio(report.Median(b.renewed), paced), Limit: 1.1},
		report.Goal{What: "messages sent by TryLock+Unlock, warm", Value: middle(b.sent[warmPairs]), Limit: 2},
		report.Goal{What: "the same, cold, on a key never written", Value: middle(b.sent[freshPairs]), Limit: 3},
		report.Goal{What: "the same, cold, on a key that another process released", Value: middle(b.sent[releasedPairs]), Limit: 3},
		report.Goal{What: "messages sent by a renewal, with those sent again after 10 ms", Value: float64(b.kept) / float64(max(len(b.renewed), 1)), Limit: 1.1},
	)
}

// middle is the median.
func middle(counts []uint64) float64 {
	return float64(slices.Sorted(slices.Values(counts))[len(counts)/2])
}
