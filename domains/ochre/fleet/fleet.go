package fleet

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/foundation/lifecycle/heartbeat"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// lostAfter is how many heartbeats a node may miss.
const lostAfter = 3

// Timing says when endpoints are looked at and given up.
type Timing struct {
	Heartbeat, Scrape time.Duration
	// Idle is how long an unused endpoint stays, Resident how long one is safe from eviction.
	Idle, Resident time.Duration
	Start          time.Duration
}

// Options make a Fleet.
type Options struct {
	Node   string
	Bucket *kvstore.Bucket
	Kinds  records.Kinds
	// Conn carries connections to the engines of other processes.
	Conn   *messaging.Conn
	Timing Timing
	Log    *slog.Logger
}

// Fleet is one process's view of all endpoints, and its way to them. It is of use while Run runs.
type Fleet struct {
	// Records are all of the bucket.
	Records *records.Records

	opts Options
	// local is nil in a process that runs no engines.
	local *Runner
	// placing lets one caller for an endpoint write, and the others find its record.
	placing *kvstore.Turns

	mu      sync.Mutex
	changed chan struct{}
	hosts   map[string]*Host           // those alive; nil until that is known
	pools   map[string]*http.Transport // by endpoint
}

// New makes a Fleet.
func New(o Options) *Fleet {
	f := &Fleet{opts: o, placing: kvstore.NewTurns(), changed: make(chan struct{}), pools: map[string]*http.Transport{}}
	f.Records = records.New(records.Options{Bucket: o.Bucket, Kinds: o.Kinds, Log: o.Log})
	f.Records.OnChange(func(scope string) {
		if scope == catalog.Scope {
			f.signal()
		}
	})
	return f
}

// Run follows the records and heartbeats until ctx ends.
func (f *Fleet) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return f.Records.Run(ctx) })
	g.Go(func() error { return f.watch(ctx, f.closePools) })
	g.Go(func() error {
		if err := f.until(ctx, f.hasModels); err != nil {
			return err
		}
		every := f.opts.Timing.Heartbeat
		w := heartbeat.Watch{Store: f.opts.Bucket, Prefix: hostKey(""), Every: every, Silent: lostAfter * every, Heard: f.hear}
		return w.Run(ctx)
	})
	return g.Wait()
}

func (f *Fleet) snapshot() *records.Snapshot { return f.Records.Snapshot(catalog.Scope) }

func (f *Fleet) hasModels() bool {
	s := f.snapshot()
	return s.Len((*catalog.Model)(nil).Kind())+s.Len(KindEndpoint) > 0
}

func (f *Fleet) hear(alive map[string][]byte) {
	hosts := map[string]*Host{}
	for _, value := range alive {
		if h := new(Host); json.Unmarshal(value, h) == nil {
			hosts[h.Node] = h
		}
	}
	f.mu.Lock()
	f.hosts = hosts
	f.mu.Unlock()
	f.signal()
}

func (f *Fleet) alive() map[string]*Host {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hosts
}

// signal wakes all who are in until.
func (f *Fleet) signal() {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.changed)
	f.changed = make(chan struct{})
}

// until calls done now and after each change of models, endpoints or hosts, until it is true.
func (f *Fleet) until(ctx context.Context, done func() bool) error {
	for {
		f.mu.Lock()
		changed := f.changed
		f.mu.Unlock()
		if done() {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (f *Fleet) watch(ctx context.Context, changed func()) error {
	return f.until(ctx, func() bool {
		changed()
		return false
	})
}

// change decides on models and endpoints. fence is nil for all but the reaper.
func (f *Fleet) change(ctx context.Context, fence *kvstore.Fence, decide func(*records.Tx, *records.Snapshot) error) error {
	_, err := records.Change(ctx, f.Records, func(tx *records.Tx) (any, error) {
		tx.Guard(fence)
		return nil, decide(tx, tx.Snapshot(catalog.Scope))
	}, catalog.Scope)
	return err
}
