package fleet

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/lifecycle/heartbeat"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// drainTimeout is how long the requests of a draining endpoint have to finish.
	drainTimeout = 2 * time.Minute
	healthPoll   = 50 * time.Millisecond
	maxRelays    = 4096
	// slowestFetch, in bytes a second, gives large weights more time than the start timeout.
	slowestFetch = 10_000_000
)

// Local describes what a node gives to engines.
type Local struct {
	// Dir has the cache of weights and the engines' working directories.
	Dir       string
	MemoryMiB int64
	GPUs      []string
	// User runs the engines of a node that is root.
	User     string
	Settings engine.Settings
	Blobs    objectstore.Store
	Drained  func() bool
}

// Runner runs the engines of one node as its child processes.
type Runner struct {
	fleet   *Fleet
	local   Local
	weights weights

	mu      sync.Mutex
	workers map[string]*worker // by endpoint
}

// worker is what a node has of an endpoint.
type worker struct {
	child       atomic.Pointer[child] // while it takes connections
	connections atomic.Int32
	draining    atomic.Bool
}

// NewRunner makes the node's Runner. It must be called before the Fleet is used.
func (f *Fleet) NewRunner(local Local) *Runner {
	f.local = &Runner{fleet: f, local: local, workers: map[string]*worker{},
		weights: weights{dir: filepath.Join(local.Dir, "ochre-weights"), blobs: local.Blobs, turns: kvstore.NewTurns()}}
	return f.local
}

func (r *Runner) workDir(id string) string { return filepath.Join(r.local.Dir, "ochre-engines", id) }

// Run keeps the node's engines as the records say, and stops them when ctx ends.
func (r *Runner) Run(ctx context.Context) error {
	f := r.fleet
	if err := os.RemoveAll(r.workDir("")); err != nil {
		return err
	}
	if err := f.until(ctx, func() bool { r.prune(); return f.hasModels() }); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	announce, news := reconciler.NewWake()
	g.Go(func() error {
		return heartbeat.Beat(ctx, heartbeat.Options{Store: f.opts.Bucket, Key: hostKey(f.opts.Node),
			Every: f.opts.Timing.Heartbeat, Say: r.offer, News: news, Log: f.opts.Log})
	})
	g.Go(func() error {
		return f.opts.Conn.ServeStreams(ctx, Address(f.opts.Node, "*"), maxRelays, func(s *messaging.Stream) { r.relay(ctx, s) })
	})
	var seen *records.Snapshot
	cause := f.watch(ctx, func() {
		s := f.snapshot()
		if !s.Same(seen, (*catalog.Model)(nil).Kind()) {
			seen = s
			announce()
			r.prune()
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		for e := range records.Each[Endpoint](f.snapshot()) { // under the lock: a worker leaves after its record
			if e.Node == f.opts.Node && r.workers[e.ID] == nil && ctx.Err() == nil {
				w := &worker{}
				r.workers[e.ID] = w
				g.Go(func() error { r.work(ctx, w, e); return nil })
			}
		}
	})
	return cmp.Or(g.Wait(), cause)
}

// prune deletes the cached weights of models that are gone, if the catalog is known in full.
func (r *Runner) prune() {
	for _, s := range r.fleet.Records.Snapshots() {
		if s.Account == catalog.Scope && s.Fault() == nil {
			if err := r.weights.keepOnly(catalog.All(s)); err != nil {
				r.fleet.opts.Log.Warn("cannot delete cached weights", "error", err)
			}
		}
	}
}

func (r *Runner) offer() ([]byte, error) {
	if !r.fleet.hasModels() {
		return nil, nil
	}
	h := Host{Version: 1, Node: r.fleet.opts.Node, MemoryMiB: r.local.MemoryMiB, GPUs: r.local.GPUs,
		Drained: r.local.Drained(), Faults: map[string]string{}}
	for m := range records.Each[catalog.Model](r.fleet.snapshot()) {
		h.Faults[m.ID] = ""
		if _, err := r.command(m); err != nil {
			h.Faults[m.ID] = err.Error()
		}
	}
	return json.Marshal(h)
}

// command returns the command line for a model, or why this node cannot serve it.
func (r *Runner) command(m *catalog.Model) (args []string, err error) {
	switch {
	case m.MemoryMiB > r.local.MemoryMiB:
		return nil, fmt.Errorf("it needs %d MiB, and ochre.memory_mib is %d", m.MemoryMiB, r.local.MemoryMiB)
	case m.GPUs > len(r.local.GPUs):
		return nil, fmt.Errorf("it needs %d GPUs, and ochre.gpus lists %d", m.GPUs, len(r.local.GPUs))
	}
	args = engine.Of(m).Command(m, r.local.Settings)
	if args[0], err = catalog.FindProgram(args[0]); err != nil && m.Engine == catalog.LlamaCPP {
		err = fmt.Errorf("%w: run make engines, or set ochre.llama_server", err)
	}
	return args, err
}

// work sees an endpoint through its life, and then deletes its record. One that an earlier process had started has
// died with that.
func (r *Runner) work(ctx context.Context, w *worker, e *Endpoint) {
	f := r.fleet
	var failure error
	if e.State == Starting && resource.IsID(endpointPrefix, e.ID) {
		log := f.opts.Log.With("endpoint", e.ID, "model", e.Model, "account", e.Account)
		if failure = r.serve(ctx, w, e, log); failure != nil {
			log.Error("engine failed to start", "error", failure)
		}
	}
	r.record(ctx, e.ID, func(tx *records.Tx, e *Endpoint) {
		tx.Delete(e)
		if failure != nil && e.State == Starting {
			tx.Put(&Failure{Model: e.Model, Node: e.Node, At: time.Now().UTC(), Detail: failure.Error()})
		}
	})
	_ = f.until(ctx, func() bool { return r.current(e.ID) == nil }) // when the node stops, the reaper deletes it
	r.mu.Lock()
	delete(r.workers, e.ID)
	r.mu.Unlock()
	f.signal()
}

func (r *Runner) current(id string) *Endpoint { return records.Find[Endpoint](r.fleet.snapshot(), id) }

func (r *Runner) unwanted(id string) bool {
	e := r.current(id)
	return e == nil || e.State == Draining
}

// record changes an endpoint if it still exists, and tries until that is written or ctx ends.
func (r *Runner) record(ctx context.Context, id string, change func(*records.Tx, *Endpoint)) {
	for ok := ctx.Err() == nil; ok; ok = retry.Sleep(ctx, time.Second) == nil {
		err := r.fleet.change(ctx, nil, func(tx *records.Tx, _ *records.Snapshot) error {
			if e := records.Edit[Endpoint](tx, catalog.Scope, id); e != nil {
				change(tx, e)
			}
			return nil
		})
		if err == nil {
			return
		}
		r.fleet.opts.Log.Debug("cannot write the endpoint state", "endpoint", id, "error", err)
	}
}

// serve runs the engine for as long as it lives and is wanted. Only a failed start is an error.
func (r *Runner) serve(ctx context.Context, w *worker, e *Endpoint, log *slog.Logger) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	wanted, dismiss := context.WithCancel(ctx)
	defer dismiss()
	watching.Go(func() {
		_ = r.fleet.until(wanted, func() bool { return r.unwanted(e.ID) })
		dismiss()
	})
	defer os.RemoveAll(r.workDir(e.ID))
	c, err := r.start(wanted, e)
	if err != nil {
		if wanted.Err() != nil {
			return nil
		}
		return err
	}
	defer c.stop()
	w.child.Store(c)
	log.Info("engine started", "pid", c.pid)
	r.record(wanted, e.ID, func(tx *records.Tx, e *Endpoint) {
		if e.State == Starting {
			e.State, e.Since, e.PID = Ready, time.Now().UTC(), c.pid
			tx.Put(e)
			tx.Delete(&Failure{Model: e.Model})
		}
	})
	select {
	case <-c.exited:
		w.child.Store(nil)
		log.Warn("engine exited unexpectedly", "error", c.err) // not its output, which may quote prompts by now
	case <-wanted.Done():
		w.child.Store(nil)
		r.drain(ctx, w, e.ID)
	}
	return nil
}

func (r *Runner) drain(ctx context.Context, w *worker, id string) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	w.draining.Store(true)
	_ = r.fleet.until(ctx, func() bool { // after the timeout the engine stops all the same
		e := r.current(id)
		return w.connections.Load() == 0 || e == nil || e.Reason == reasonWedged
	})
}

// hasRoom reports whether the engines that are on their way out leave an endpoint its memory and GPUs.
func (r *Runner) hasRoom(e *Endpoint) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	memory, leaving := int64(0), false
	for id := range r.workers {
		other := r.current(id)
		if other == nil || id != e.ID && slices.ContainsFunc(e.GPUs, func(g string) bool { return slices.Contains(other.GPUs, g) }) {
			return false
		}
		memory, leaving = memory+other.MemoryMiB, leaving || other.State == Draining
	}
	return memory <= r.local.MemoryMiB || !leaving
}

// start returns an engine that serves.
func (r *Runner) start(ctx context.Context, e *Endpoint) (*child, error) {
	m := catalog.Find(r.fleet.snapshot(), e.Model)
	if m == nil {
		return nil, errors.New("the model has been removed")
	}
	limit := r.fleet.opts.Timing.Start + time.Duration(m.Size()/slowestFetch)*time.Second
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not ready within %s; see ochre.start_timeout", limit))
	defer cancel()
	args, err := r.command(m)
	if err != nil {
		return nil, err
	}
	if err := r.weights.provide(ctx, m, r.workDir(e.ID)); err != nil {
		return nil, err
	}
	if err := r.fleet.until(ctx, func() bool { return r.hasRoom(e) }); err != nil {
		return nil, err
	}
	c, err := spawn(args, environment(e.GPUs, r.local.Settings.Threads), r.workDir(e.ID), r.local.User)
	if err != nil {
		return nil, err
	}
	client := engine.Client{Model: m, Transport: transport(c.dial, false)}
	for client.Healthy(ctx) != nil {
		select {
		case <-time.After(healthPoll):
			continue
		case <-c.exited:
			err = c.err
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		c.stop()
		return nil, fmt.Errorf("%w; its last output: %s", err, bytes.TrimSpace(c.output))
	}
	return c, nil
}

// dial connects to an engine of this node, which does not stop for a drain before the connection is closed.
func (r *Runner) dial(ctx context.Context, id string) (net.Conn, error) {
	r.mu.Lock()
	w := cmp.Or(r.workers[id], &worker{})
	r.mu.Unlock()
	w.connections.Add(1)
	release := sync.OnceFunc(func() {
		if w.connections.Add(-1) == 0 && w.draining.Load() {
			r.fleet.signal()
		}
	})
	conn, err := net.Conn(nil), errors.New("the endpoint is not serving")
	if c := w.child.Load(); c != nil {
		conn, err = c.dial(ctx)
	}
	if err != nil {
		release()
		return nil, err
	}
	return &countedConn{conn, release}, nil
}

type countedConn struct {
	net.Conn
	release func()
}

// Close implements net.Conn.
func (c *countedConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}
