package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// flushInterval is how long a finished step may stay invisible.
const flushInterval = 250 * time.Millisecond

// phase is one attempt at the work of a stack's status.
type phase struct {
	engine *Engine
	id     string
	// stack and snap are from the start of the attempt.
	stack   *store.Stack
	snap    *records.Snapshot
	journal *journal
	api     provider.API
	// interruptedAPI finishes the steps of an operation that this one has interrupted.
	interruptedAPI provider.API
	// noEcho holds the values that must not appear in reasons.
	noEcho []string
	// active has the resources of the template that the phase deploys. It is nil in other phases.
	active graph
	// refreshed is set while a nested stack rolls back with other parameters than it had before the update.
	refreshed *refreshedInputs

	// stopped starts no more steps and cancels creations. interrupted also cancels updates.
	stopped, interrupted *latch
	// size is the total size of the evaluated definitions.
	size atomic.Int64

	parts   partCache
	members membership
}

// latch is a channel that is closed once, with a reason.
type latch struct {
	once   sync.Once
	done   chan struct{}
	reason string
}

func newLatch() *latch { return &latch{done: make(chan struct{})} }

func (l *latch) set(reason string) {
	l.once.Do(func() {
		l.reason = reason
		close(l.done)
	})
}

func (l *latch) isSet() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// outcome ends a phase. It edits the stack and returns its next status. It may run more than once.
type outcome func(tx *records.Tx, stack *store.Stack) (status, reason string, err error)

func becomes(status, reason string) outcome {
	return func(*records.Tx, *store.Stack) (string, string, error) { return status, reason, nil }
}

func (e *Engine) newPhase(snap *records.Snapshot, stack *store.Stack) (*phase, error) {
	resources, err := e.Store.Resources(snap, stack)
	if err != nil {
		return nil, err
	}
	identity, err := e.Store.OpenIdentity(stack, stack.Operation.Identity)
	if err != nil {
		return nil, err
	}
	earlier, err := e.Store.OpenIdentity(stack, cmp.Or(stack.Operation.Interrupted, stack.Operation.Identity))
	if err != nil {
		return nil, err
	}
	p := &phase{
		engine: e, id: stack.Phase(), stack: stack, snap: snap, journal: newJournal(e.Store, stack, resources),
		api: e.API(identity), interruptedAPI: e.API(earlier),
		stopped: newLatch(), interrupted: newLatch(),
	}
	for _, deployment := range []string{stack.Current.ID, stack.Stable.ID} {
		var parameters []store.Parameter
		if err := e.Store.Get(snap, stack, store.Parameters, deployment, &parameters); err != nil {
			return nil, err
		}
		p.noEcho = append(p.noEcho, NoEchoValues(parameters)...)
	}
	if stack.Status == api.StackStatusUpdateRollbackInProgress {
		err = p.loadRefreshedInputs()
	}
	return p, err
}

// run does the phase's work.
func (p *phase) run(ctx context.Context) error {
	var result outcome
	finished := make(chan struct{})
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return p.supervise(groupCtx, finished) })
	group.Go(func() (err error) {
		defer close(finished)
		result, err = p.work(groupCtx)
		return err
	})
	if err := group.Wait(); err != nil {
		return err
	}
	if strings.HasSuffix(p.stack.Status, "_CLEANUP_IN_PROGRESS") && !p.stopped.isSet() {
		p.forgetUpdate()
	}
	topics := p.stack.Current.Topics // from the phase's start, because a rollback changes them
	return p.journal.commit(ctx, func(tx *records.Tx, stack *store.Stack) error {
		if stack.Phase() != p.id {
			stack.QueueEvents(topics, stack.Events)
			tx.Put(stack)
			return nil
		}
		status, reason, err := result(tx, stack)
		if err != nil {
			return err
		}
		stack.QueueEvents(topics, stack.Events+1) // with the event of the new status
		if err := p.engine.Store.SetStatus(tx, stack, status, Redact(reason, p.noEcho)); err != nil {
			return err
		}
		store.Prune(tx, stack)
		return nil
	})
}

func (p *phase) work(ctx context.Context) (outcome, error) {
	if err := p.settle(ctx); err != nil {
		return nil, err
	}
	switch p.stack.Status {
	case api.StackStatusCreateInProgress, api.StackStatusUpdateInProgress, api.StackStatusImportInProgress:
		return p.deploy(ctx)
	case api.StackStatusImportRollbackInProgress:
		return p.rollBackImport(ctx)
	case api.StackStatusUpdateRollbackInProgress:
		return p.rollBack(ctx)
	case api.StackStatusUpdateCompleteCleanupInProgress, api.StackStatusUpdateRollbackCompleteCleanupInProgress:
		return p.cleanUp(ctx)
	case api.StackStatusRollbackInProgress:
		return p.deleteAll(ctx, api.StackStatusRollbackComplete, api.StackStatusRollbackFailed)
	case api.StackStatusDeleteInProgress:
		return p.deleteAll(ctx, api.StackStatusDeleteComplete, api.StackStatusDeleteFailed)
	}
	return nil, fmt.Errorf("stack %s has the unknown status %s", p.stack.Name, p.stack.Status)
}

// settle finishes the steps that an interrupted phase left open, to learn what they created.
func (p *phase) settle(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, r := range p.journal.all() {
		if r.Step != nil && r.Step.Phase != p.id {
			group.Go(func() error { return p.execute(ctx, r, true) })
		}
	}
	return group.Wait()
}

// supervise publishes the progress, and interrupts the phase if it was cancelled or has timed out.
func (p *phase) supervise(ctx context.Context, finished <-chan struct{}) error {
	ticker := time.NewTicker(flushInterval)
	defer ticker.Stop()
	timeout := time.Duration(p.stack.TimeoutMinutes) * time.Minute
	for {
		select {
		case <-finished:
			return nil
		case <-ticker.C:
		}
		if err := p.journal.flush(ctx); err != nil {
			return err
		}
		stack := records.Find[store.Stack](p.engine.Store.Records.Snapshot(p.stack.Account), p.stack.ID)
		switch {
		case stack == nil:
			return errStale
		case stack.Phase() != p.id:
			p.interrupt("User Initiated")
		case stack.Status == api.StackStatusCreateInProgress && timeout > 0 && time.Since(stack.Changed) > timeout:
			p.interrupt("Stack creation time exceeded the specified timeout.")
		}
	}
}

func (p *phase) interrupt(reason string) {
	p.interrupted.set(reason)
	p.stopped.set(reason)
}

// walk calls advance for each resource of g, again and again until the resource is done or has failed in this phase.
// advance takes at most one step, and returns true if there is none left.
func (p *phase) walk(ctx context.Context, g graph, advance func(context.Context, store.Resource) (bool, error)) error {
	return g.walk(ctx, func(ctx context.Context, id string, ready bool) (done bool, err error) {
		if r := p.journal.get(id); r.Step != nil {
			err = p.execute(ctx, r, true)
		}
		for err == nil && !done {
			r := p.journal.get(id)
			r.LogicalID = id
			if r.FailedIn == p.id || r.DoneIn == p.id || !ready || p.stopped.isSet() {
				return r.DoneIn == p.id, nil
			}
			done, err = advance(ctx, r)
		}
		return done, err
	})
}

// failures summarizes the resources that failed in this phase, or returns "".
func (p *phase) failures() string {
	failed := map[string][]string{}
	for id, r := range p.journal.all() {
		if r.FailedIn == p.id {
			verb, _, _ := strings.Cut(strings.ToLower(r.Status), "_")
			failed[verb] = append(failed[verb], id)
		}
	}
	var sentences []string
	for verb, ids := range failed {
		slices.Sort(ids)
		list := strings.Join(ids, ", ")
		sentences = append(sentences, fmt.Sprintf("The following resource(s) failed to %s: [%s].", verb, list))
	}
	slices.Sort(sentences)
	return strings.Join(sentences, " ")
}
