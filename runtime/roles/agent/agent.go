package agent

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"
	"golang.org/x/sync/semaphore"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/machine"
)

const (
	// storeTimeout bounds one use of the store.
	storeTimeout = 5 * time.Second
	// retryPause is the first pause after an error; it doubles up to maxRetryPause.
	retryPause    = 250 * time.Millisecond
	maxRetryPause = 10 * time.Second
)

// Images gives the agent unpacked machine images.
type Images interface {
	// Get may take long. It may call progress from any goroutine.
	Get(ctx context.Context, image machinesapi.Image, progress func(string)) (machine.Image, error)
}

// Volumes gives machines exclusive use of volumes. Acquire and Release may be repeated.
type Volumes interface {
	// Acquire returns the volume's file on this node. It may take long. patience, unless 0, bounds how long it waits for
	// another machine or node to give the volume up.
	Acquire(ctx context.Context, account, volume, machine string, patience time.Duration) (path string, err error)
	Release(ctx context.Context, account, volume, machine string) error
	// Held are the volumes that a machine has acquired, also before a restart of the agent.
	Held(machine string) []string

	// OpenScratch returns the path of a machine's encrypted scratch disk, which it creates if necessary.
	OpenScratch(ctx context.Context, machine string, size int64) (path string, err error)
	// CloseScratch closes that disk, if there is one, and with remove also deletes it.
	CloseScratch(ctx context.Context, machine string, remove bool) error
	// Broken reports whether an encrypted volume, or scratchDisk, has stopped working.
	Broken(machine, volume string) bool
	// ForgetPassphrases makes the next use of a machine's disks, except those to keep, depend on their KMS keys again.
	ForgetPassphrases(machine string, keep []string)
}

// Options are what an Agent needs; all are required.
type Options struct {
	Node string
	// Bucket is machinesapi.Bucket, Records a copy of it that calls Agent.Changed. Locks has the claims.
	Bucket  *kvstore.Bucket
	Records *records.Records
	Locks   kvsync.KVStore
	// Sealer is asked for only by machines that have files or variables.
	Sealer func() (*seal.Sealer, error)

	Drivers map[string]machine.Driver
	Images  Images
	Volumes Volumes
	// Programs returns the directory of one of Spec.Programs. Like Images.Get it may take long.
	Programs func(ctx context.Context, set string, progress func(string)) (string, error)
	// Plug puts a VPC's network interface into the network namespace at a path.
	Plug func(ctx context.Context, id, namespace, device string) error
	// Relays serve the connections of machinesapi.Relay, by service.
	Relays map[string]RelayFunc

	// Offer is what the node has; call Announce when it changes.
	Offer func() machinesapi.Offer
	// Recheck is called with the kinds of work that a failure may be due to. It must not block.
	Recheck func(...machinesapi.Work)
	// FreeMemory is how many bytes the host can still give.
	FreeMemory             func() (int64, error)
	Heartbeat, StopTimeout time.Duration

	Log   *slog.Logger
	Meter metric.Meter
}

// Agent runs the machines of a node. Run and RunHeartbeat must both run.
type Agent struct {
	opts    Options
	scope   string
	claims  *kvsync.ClaimGroup
	metrics metrics
	// starts bounds the concurrent calls of Driver.Start.
	starts *semaphore.Weighted
	// deadline is until when relocatable machines may run; nil before the first heartbeat.
	deadline atomic.Pointer[time.Time]
	beaten   atomic.Bool

	wake, announce   func()
	woken, announced <-chan struct{}

	mu      sync.Mutex
	workers map[string]*worker // by machine
}

// New makes an Agent. It does no I/O.
func New(opts Options) (*Agent, error) {
	a := &Agent{
		opts: opts, scope: machinesapi.NodeScope(opts.Node), workers: map[string]*worker{},
		claims: kvsync.NewClaimGroup(opts.Locks, machines.ClaimPrefix, opts.Node+holderSuffix),
		starts: semaphore.NewWeighted(int64(4 * runtime.NumCPU())),
	}
	a.wake, a.woken = reconciler.NewWake()
	a.announce, a.announced = reconciler.NewWake()
	return a, a.metrics.register(opts.Meter)
}

// Changed tells the agent that the records of a scope have changed. It does not block.
func (a *Agent) Changed(scope string) {
	if scope == machinesapi.Cloud {
		a.wake()
	}
}

// Run converges the node's machines to their records until ctx ends. The machines keep running after that.
func (a *Agent) Run(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for { // an old report could resume a run that has ended
		if _, err := a.opts.Records.Read(ctx, a.scope); err == nil {
			break
		}
		if !pause(ctx, retryPause, nil) {
			return context.Cause(ctx)
		}
	}
	for {
		for _, w := range a.dispatch() {
			workers.Go(func() {
				defer a.remove(w.name)
				w.run(ctx)
			})
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-a.woken:
		}
	}
}

// dispatch gives each worker its current record, and returns the workers that are new.
func (a *Agent) dispatch() (created []*worker) {
	a.mu.Lock()
	defer a.mu.Unlock()
	own := a.opts.Records.Snapshot(a.scope)
	cloud := a.opts.Records.Snapshot(machinesapi.Cloud)
	need := func(name string) {
		if a.workers[name] == nil {
			a.workers[name] = newWorker(a, name, records.Find[machinesapi.Report](own, name))
			created = append(created, a.workers[name])
		}
	}
	for r := range records.Each[machinesapi.Record](cloud) {
		if r.Node == a.opts.Node {
			need(r.Spec.Name)
		}
	}
	complete := cloud.Fault() == nil // a record that cannot be read is not a machine to delete
	if complete {
		for name := range own.All(machinesapi.KindReport) {
			need(name)
		}
	}
	for name, w := range a.workers {
		if r := a.assigned(cloud, name); r != nil || complete {
			w.assign(r)
		}
	}
	return created
}

// assigned returns the record of a machine if it belongs on this node.
func (a *Agent) assigned(cloud *records.Snapshot, name string) *machinesapi.Record {
	if r := records.Find[machinesapi.Record](cloud, name); r != nil && r.Node == a.opts.Node {
		return r
	}
	return nil
}

// remove ends a worker's turn. If its machine is wanted here again, the next dispatch makes a new one.
func (a *Agent) remove(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.workers, name)
	a.wake()
}

func (a *Agent) driver(name string) (machine.Driver, error) {
	if d := a.opts.Drivers[name]; d != nil {
		return d, nil
	}
	return nil, fmt.Errorf("node %s lacks the driver %s: %s", a.opts.Node, name, a.opts.Offer().Fault)
}

// Pause calls do while a machine writes nothing to its disks. The machine need not exist.
func (a *Agent) Pause(ctx context.Context, name string, do func() error) error {
	for _, d := range a.opts.Drivers {
		seen, err := status(ctx, d, name)
		if err != nil {
			return err
		}
		if seen.State != "" {
			return d.Pause(ctx, name, do)
		}
	}
	return do()
}

// pause waits for d, or without limit if d is 0, or until woken. It reports whether ctx is alive.
func pause(ctx context.Context, d time.Duration, woken <-chan struct{}) bool {
	var due <-chan time.Time
	if d != 0 {
		due = time.After(d)
	}
	select {
	case <-ctx.Done():
	case <-due:
	case <-woken:
	}
	return ctx.Err() == nil
}
