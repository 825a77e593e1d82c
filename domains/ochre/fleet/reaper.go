package fleet

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// ReaperLease is held by the one node that scrapes and reclaims.
const ReaperLease = "ochre.reaper"

const (
	// wedgedAfter is how many scrapes in a row may fail.
	wedgedAfter     = 5
	parallelScrapes = 32
	// perChange endpoints, with a successor each, fit one batch.
	perChange = kvstore.MaxWrites/2 - 1
	// newcomer is how long a heartbeat that a gateway has seen may take to reach the reaper.
	newcomer = 2 * time.Second
)

// RunReaper reclaims endpoints while this process holds o.Lease.
func (f *Fleet) RunReaper(ctx context.Context, o controller.Options) error {
	o.Debounce = 50 * time.Millisecond
	return controller.Run(ctx, o, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		fence, err := t.Fence(ctx, f.opts.Bucket)
		if err != nil {
			return nil, err
		}
		r := reaper{f, fence, t.Log}
		t.Watch(ctx, "endpoints", f.watch)
		t.Go(ctx, r.keepScraping) // apart, so that an engine that hangs does not delay the repair of a lost node
		return r.repair, nil
	})
}

// reaper is one term.
type reaper struct {
	*Fleet
	fence *kvstore.Fence
	log   *slog.Logger
}

// decision changes an endpoint, and returns a reason if it reclaims it. others caches tx.Others. Only a decision
// that calls it can be repeated because of another account.
type decision func(tx *records.Tx, others func() []*records.Snapshot, e *Endpoint) (reason string)

// each decides on all endpoints, and logs those for which decide gives a reason once that is written.
func (r reaper) each(ctx context.Context, decide decision) error {
	for some := range slices.Chunk(slices.Collect(records.Each[Endpoint](r.snapshot())), perChange) {
		if err := r.decideOn(ctx, some, decide); err != nil {
			return err
		}
	}
	return nil
}

func (r reaper) decideOn(ctx context.Context, some []*Endpoint, decide decision) error {
	var reclaimed []*Endpoint
	err := r.change(ctx, r.fence, func(tx *records.Tx, s *records.Snapshot) error {
		reclaimed = nil
		others := sync.OnceValue(tx.Others)
		for _, e := range some {
			if e = records.Find[Endpoint](s, e.ID); e == nil {
				continue
			}
			if reason := decide(tx, others, e); reason != "" {
				reclaimed = append(reclaimed, e.drained(reason))
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, e := range reclaimed {
		r.log.Info("endpoint reclaimed", "endpoint", e.ID, "reason", e.Reason, "model", e.Model, "account", e.Account)
	}
	return nil
}

// repair takes endpoints off nodes that are lost or drained, and starts those that are pinned.
func (r reaper) repair(ctx context.Context) (revisit time.Duration, err error) {
	hosts := r.alive()
	if hosts == nil || !r.hasModels() {
		return 0, nil
	}
	revisit = r.opts.Timing.Scrape
	err = r.each(ctx, func(tx *records.Tx, _ func() []*records.Snapshot, e *Endpoint) string {
		switch h := hosts[e.Node]; {
		case h == nil && time.Since(e.Since) < newcomer:
			revisit = min(revisit, newcomer)
		case h == nil:
			// A gateway whose watch was on that node hears of the loss late, and would choose the node again.
			if tx.Delete(e); e.State == Starting && tx.Room() > 3*kvstore.MaxWrites/4 {
				_ = r.place(tx, e.Account, e.Model) // the gateway's next attempt tells its caller why not
			}
			return "node lost"
		case e.State == Draining:
		case catalog.Find(tx.Snapshot(catalog.Scope), e.Model) == nil:
			tx.Put(e.drained(reasonRemoved))
			return reasonRemoved
		case h.Drained:
			tx.Put(e.drained(reasonDrained))
			return reasonDrained
		}
		return ""
	})
	if err != nil {
		return 0, err
	}
	return revisit, r.change(ctx, r.fence, func(tx *records.Tx, _ *records.Snapshot) error {
		for _, account := range tx.Others() {
			for pin := range records.Each[Pin](account) {
				_ = r.place(tx, pin.Account, pin.Model) // its status shows that it is not in service; the next pass tries again
			}
		}
		return nil
	})
}

func (r reaper) keepScraping(ctx context.Context) {
	populated := func() bool { return r.snapshot().Len(KindEndpoint) > 0 }
	for r.until(ctx, populated) == nil && retry.Sleep(ctx, r.opts.Timing.Scrape) == nil {
		err := r.reap(ctx, r.scrape(ctx))
		if ctx.Err() != nil || errors.Is(err, kvstore.ErrFenced) {
			return
		}
		if err != nil {
			r.log.Warn("cannot reclaim endpoints", "error", err)
		}
	}
}

// scrape returns the load of each ready endpoint, nil for one that does not answer.
func (r reaper) scrape(ctx context.Context) map[string]*engine.Load {
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(parallelScrapes)
	s, loads := r.snapshot(), map[string]*engine.Load{}
	for e := range records.Each[Endpoint](s) {
		client := engine.Client{Model: catalog.Find(s, e.Model), Transport: transport(r.dialer(e), false)}
		if e.State != Ready || client.Model == nil {
			continue
		}
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, max(r.opts.Timing.Scrape, dialTimeout))
			defer cancel()
			load, err := client.Scrape(ctx)
			mu.Lock()
			defer mu.Unlock()
			if loads[e.ID] = &load; err != nil {
				loads[e.ID] = nil
			}
			return nil
		})
	}
	_ = g.Wait() // failures are in loads
	return loads
}

func (r reaper) reap(ctx context.Context, loads map[string]*engine.Load) error {
	if ctx.Err() != nil { // the scrapes have failed with the term
		return context.Cause(ctx)
	}
	return r.each(ctx, func(tx *records.Tx, others func() []*records.Snapshot, e *Endpoint) string {
		load, scraped := loads[e.ID]
		if !scraped || e.State != Ready {
			return ""
		}
		next := residentOf(e, others()).after(load, r.opts.Timing.Idle, time.Now().UTC())
		tx.Put(next)
		if next.Reason == reasonWedged {
			tx.Put(e.successor())
		}
		return next.Reason
	})
}

// after returns what becomes of a ready endpoint after a scrape; load is nil if that has failed.
func (r resident) after(load *engine.Load, idle time.Duration, now time.Time) *Endpoint {
	e := *r.Endpoint
	if load == nil {
		if e.Misses++; e.Misses >= wedgedAfter {
			return e.drained(reasonWedged)
		}
		return &e
	}
	e.Misses, e.Busy = 0, load.Requests > 0
	if e.Busy || load.Work != e.Work {
		e.Work, e.Active = load.Work, now
	} else if r.idleFor(idle, now) {
		return e.drained(reasonIdle)
	}
	return &e
}
