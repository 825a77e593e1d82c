package rds

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/domains/rds/supervisor"
	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// tick is the pace of a worker's loops, busyTick that during the first minute of a change.
	tick     = time.Second
	busyTick = 200 * time.Millisecond
	// answerTimeout bounds the wait for a supervisor, and so how long a lost server delays a decision.
	answerTimeout = 2 * time.Second
	storeTimeout  = 20 * time.Second
)

// worker looks after one database during one term. Its loops share nothing but the records and the sightings.
type worker struct {
	*leader
	account, id string
	client      *supervisor.Client
	stop, wake  func()
	// announced is the leader's: the last Serial that it has woken the worker for.
	announced uint64

	mu   sync.Mutex
	seen sightings
}

// job is one round of one of a worker's loops.
type job func(ctx context.Context, now *records.Snapshot, d *database) error

func (l *leader) startWorker(ctx context.Context, d *database) *worker {
	ctx, stop := context.WithCancel(ctx)
	wake, woken := reconciler.NewWake()
	w := &worker{leader: l, account: d.Account, id: d.ID, client: l.supervisors(d.Account), stop: stop, wake: wake,
		seen: sightings{}}
	l.term.Go(ctx, func(ctx context.Context) {
		defer w.client.Close()
		var loops sync.WaitGroup
		for name, do := range map[string]job{
			"provide":  (&provider{worker: w, done: map[string]provision{}, growing: map[string]growth{}}).provide,
			"archive":  (&archiver{worker: w}).ship,
			"snapshot": w.takeSnapshot, "seed": w.plant, "secret": w.publishPassword, "logs": w.exportLogs,
			"logins": (&doorman{worker: w}).attend,
		} {
			loops.Go(func() { w.repeat(ctx, name, nil, do) })
		}
		w.repeat(ctx, "steer", woken, (&helm{worker: w, contacts: map[string]*contact{}}).steer)
		loops.Wait()
	})
	return w
}

// repeat runs a job until ctx ends. An error that persists is logged once a minute.
func (w *worker) repeat(ctx context.Context, name string, woken <-chan struct{}, do job) {
	var logged time.Time
	for wait := time.Duration(0); pause(ctx, wait, woken); {
		wait = tick
		now := w.records.Snapshot(w.account)
		d := records.Find[database](now, w.id)
		if d == nil || now.Fault() != nil || !d.Status.known() {
			continue
		}
		switch err := do(ctx, now, d); {
		case err == nil && d.busy():
			wait = busyTick
		case err != nil && ctx.Err() == nil && time.Since(logged) > time.Minute:
			logged = time.Now()
			w.term.Log.Warn("database job failed", "job", name, "account", w.account, "database", d.name(), "error", err)
		}
	}
}

func (d *database) busy() bool {
	busy := func(p progress) bool {
		return (p.Status.changing() || p.Status.among(stopping, deleting)) && time.Since(p.Since) < time.Minute
	}
	return busy(d.progress) || first(d.Instances, func(i *instance) bool { return busy(i.progress) }) != nil
}

func (w *worker) sightings() sightings {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.seen)
}

func (w *worker) sight(server string, change func(*sighting)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.seen[server]
	change(&s)
	w.seen[server] = s
}

// edit decides on a copy of the database, if it still exists. decide saves what it changes.
func (w *worker) edit(ctx context.Context, decide func(*records.Tx, *database) error) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return w.write(ctx, w.account, func(tx *records.Tx) error {
		if d := records.Edit[database](tx, w.account, w.id); d != nil {
			return decide(tx, d)
		}
		return nil
	})
}

// helm is the loop that configures the servers and decides.
type helm struct {
	*worker
	contacts map[string]*contact
}

// contact is what the helm remembers of a server.
type contact struct {
	answered, served, applied time.Time
	certificate               certificate
}

func (h *helm) steer(ctx context.Context, now *records.Snapshot, d *database) error {
	maps.DeleteFunc(h.contacts, func(name string, _ *contact) bool { return d.server(name) == nil || !d.runs(now) })
	var exchanges sync.WaitGroup
	var faults error
	for _, s := range d.live() {
		if !d.runs(now) {
			h.sight(s.Name, func(seen *sighting) {
				seen.Status, seen.down, seen.absent, seen.behind = supervisor.Status{}, 0, 0, 0
			})
			continue
		}
		c := h.contacts[s.Name]
		if c == nil {
			c = &contact{answered: time.Now(), served: time.Now(), applied: time.Now()}
			h.contacts[s.Name] = c
		}
		config, err := h.config(now, d, s, &c.certificate)
		faults = errors.Join(faults, err)
		exchanges.Go(func() { h.exchange(ctx, s.Name, c, config) })
	}
	exchanges.Wait()
	seen, after := h.sightings(), d
	err := h.edit(ctx, func(tx *records.Tx, d *database) error {
		after = d
		return (&plan{database: d, tx: tx, seen: seen, now: time.Now().UTC(), releases: h.releases()}).decide()
	})
	if err == nil && after.Serial != d.Serial {
		h.term.Log.Debug("database changed", "database", d.name(), "status", after.Status, "primary", after.Primary,
			"standby", after.Sync, "promotable", after.Promotable)
		fault.Point(ctx, faultStep)
	}
	return errors.Join(faults, err)
}

// faultStep is hit after each decision, and between each effect and its record.
const faultStep = "rds.step"

// exchange counts a server without a config as silent.
func (h *helm) exchange(ctx context.Context, name string, c *contact, config *supervisor.Config) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	var status supervisor.Status
	if config != nil {
		if answer, err := h.client.Configure(ctx, config); err == nil {
			status, c.answered = answer, time.Now()
		}
	}
	if status.Serving && !status.HasLogicalReplication && catalog.IsOn(config.Parameters[catalog.LogicalReplication]) {
		status.ParameterFault = "the server was started before " + catalog.LogicalReplication + " existed. " +
			"Reset the parameter and reboot, stop and start the instance, then set it again"
	}
	if status.Serving {
		if c.served = time.Now(); status.Applied == config.Serial {
			c.applied = c.served
		}
	}
	h.sight(name, func(s *sighting) {
		s.Status, s.down, s.absent, s.behind = status, time.Since(c.served), time.Since(c.answered), time.Since(c.applied)
	})
}
