package engine

import (
	"context"
	"errors"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// ServicePrincipal is CloudFormation's own identity.
const ServicePrincipal = "cloudformation.amazonaws.com"

const (
	customType = "AWS::CloudFormation::CustomResource"

	debounce      = time.Millisecond
	sweepInterval = 5 * time.Minute
	// phaseLimit is never reached in practice: each step has its own time limit.
	phaseLimit = 30 * 24 * time.Hour
)

// Finisher is a handler whose updates have their own cleanup, as those of nested stacks do.
type Finisher interface {
	// Finish is called once an update can no longer be rolled back. It must be idempotent.
	Finish(ctx context.Context, r *provider.Request) error
}

// Engine runs stacks. All exported fields are required.
type Engine struct {
	Host  domainapi.Host
	Store *store.Store
	// Handlers is called often, and must return the same map.
	Handlers func() provider.Handlers
	// API returns a client for an identity.
	API func(aws.Identity) provider.API

	parts partIndex
}

func isCustom(typeName string) bool {
	return typeName == customType || strings.HasPrefix(typeName, "Custom::")
}

func (e *Engine) handler(typeName string) provider.Handler {
	if isCustom(typeName) {
		typeName = customType
	}
	return e.Handlers()[typeName]
}

// stackKey identifies a worker. The zero key is the worker that sweeps.
type stackKey struct {
	account, id string
	// notifies selects the worker that publishes the stack's events, instead of the one that runs its operation.
	notifies bool
}

// String names the worker in logs.
func (k stackKey) String() string {
	switch {
	case k == stackKey{}:
		return "sweep"
	case k.notifies:
		return k.account + "/" + k.id + "/notifications"
	}
	return k.account + "/" + k.id
}

// Run runs the workers of each stack with an operation or with notifications, while this node holds the lease.
func (e *Engine) Run(ctx context.Context, lease *kvsync.Lease) error {
	publishes := semaphore.NewWeighted(maxPublishes)
	options := controller.Options{
		Lease:    lease,
		Home:     e.Host.Bucket(store.Bucket),
		Log:      e.Host.Log,
		Observe:  e.Host.Observe,
		Debounce: debounce,
	}
	workers := controller.WorkerOptions{Debounce: debounce, PassTimeout: phaseLimit, MaxBackoff: 10 * time.Second}
	return controller.Run(ctx, options, func(term context.Context, t *controller.Term) (controller.Pass, error) {
		newWorker := func(_ context.Context, key stackKey, _ *controller.Worker) controller.Pass {
			if key == (stackKey{}) {
				return e.sweep
			}
			if key.notifies {
				return newNotifier(e, key, publishes).run
			}
			return func(ctx context.Context) (time.Duration, error) { return 0, e.advance(ctx, key) }
		}
		t.Watch(term, "stacks", e.Store.Records.WatchIf(workChanged))
		return controller.Each(term, t, workers, e.listWorkers, newWorker), nil
	})
}

func workChanged(_ *records.Snapshot, before, after any) bool {
	if deleted, ok := before.(*store.DeletedStack); ok {
		return deleted.Stack.Notifying()
	}
	previous, _ := before.(*store.Stack)
	stack, _ := after.(*store.Stack)
	if previous == nil || stack == nil {
		return previous != stack
	}
	return previous.Phase() != stack.Phase() || previous.Running() != stack.Running() ||
		previous.Notifying() != stack.Notifying()
}

func (e *Engine) listWorkers(ctx context.Context) (map[stackKey]uint64, error) {
	accounts, err := e.Store.Records.ReadAll(ctx)
	versions := map[stackKey]uint64{{}: 0}
	for _, snap := range accounts {
		err = errors.Join(err, snap.Fault())
		for _, stack := range store.RunningStacks(snap) {
			versions[stackKey{account: stack.Account, id: stack.ID}] = controller.Version(stack.Phase())
		}
		for _, stack := range store.NotifyingStacks(snap) {
			key := stackKey{account: stack.Account, id: stack.ID, notifies: true}
			versions[key] = controller.Version(stack.Phase(), stack.Running())
		}
	}
	return versions, err
}

func (e *Engine) sweep(ctx context.Context) (time.Duration, error) {
	e.forgetDeletedStacks()
	var err error
	for _, snap := range e.Store.Records.Snapshots() {
		err = errors.Join(err, e.Store.Sweep(ctx, snap.Account, time.Now()))
	}
	return sweepInterval, err
}

// advance runs a stack's phases until it has no more work. After an error, call it again.
func (e *Engine) advance(ctx context.Context, key stackKey) error {
	for {
		snap, err := e.Store.Read(ctx, key.account)
		if err != nil {
			return err
		}
		stack := records.Find[store.Stack](snap, key.id)
		if stack == nil || !stack.Running() {
			return nil
		}
		p, err := e.newPhase(snap, stack)
		if err != nil {
			return err
		}
		if err := p.run(ctx); err != nil && !errors.Is(err, errStale) {
			return err
		}
	}
}
