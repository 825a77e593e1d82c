package policies

import (
	"context"
	"errors"
	"reflect"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// abandonedAfter is how long the leader leaves a pending resize to the node that decided it.
	abandonedAfter = 5 * time.Second
	// retryAfter is the pause after a group could not be evaluated.
	retryAfter  = 5 * time.Second
	parallelism = 8
)

// leader is one term of the lease.
type leader struct {
	*Service
	fence *kvstore.Fence
	// visits says when each plan is next due, by its key. A plan that has changed is due immediately.
	visits map[string]*visit
}

type visit struct {
	revision uint64
	due      time.Time
	err      error
}

func (s *Service) lead(ctx context.Context) error {
	bucket := s.host.Bucket(Bucket)
	options := controller.Options{
		Lease: s.lease, Home: bucket, Log: s.host.Log, Observe: s.host.Observe, Debounce: 100 * time.Millisecond,
	}
	return controller.Run(ctx, options, func(ctx context.Context, term *controller.Term) (controller.Pass, error) {
		fence, err := term.Fence(ctx, bucket)
		if err != nil {
			return nil, err
		}
		term.Watch(ctx, "scaling policies", s.records.Watch)
		return (&leader{Service: s, fence: fence}).pass, nil
	})
}

func (l *leader) pass(ctx context.Context) (time.Duration, error) {
	accounts, err := l.records.ReadAll(ctx)
	if err != nil {
		return 0, err
	}
	visits := map[string]*visit{}
	var workers errgroup.Group
	workers.SetLimit(parallelism)
	for _, snap := range accounts {
		for p := range records.Each[plan](snap) {
			key := records.Key(p.Account, kindPlan, p.ID)
			v := &visit{revision: snap.Rev(kindPlan, p.ID)}
			visits[key] = v
			if last := l.visits[key]; last != nil && last.revision == v.revision && time.Now().Before(last.due) {
				v.due = last.due
				continue
			}
			workers.Go(func() error {
				now := time.Now().UTC()
				v.due = l.nextVisit(p, now)
				v.err = l.reconcile(ctx, p, now)
				return nil
			})
		}
	}
	_ = workers.Wait() // each visit has its own error
	l.visits = visits
	var errs []error
	var revisit time.Duration
	for _, v := range visits {
		if v.err != nil && !errors.Is(v.err, errChanged) { // a change has woken the loop again
			errs = append(errs, v.err)
			v.due = time.Now().Add(retryAfter)
		}
		wait := max(time.Until(v.due), time.Millisecond)
		if revisit == 0 || wait < revisit {
			revisit = wait
		}
	}
	return revisit, errors.Join(errs...)
}

// nextVisit returns when an unchanged plan needs attention again. Once a minute, its group may have been deleted.
func (l *leader) nextVisit(p *plan, now time.Time) time.Time {
	if p.Pending != nil {
		return now.Add(time.Second)
	}
	next := now.Truncate(time.Minute).Add(time.Minute)
	consider := func(at time.Time) {
		if at.After(now) && at.Before(next) {
			next = at
		}
	}
	for _, a := range p.Actions {
		consider(a.Next)
	}
	for _, tracked := range p.Policies {
		if config := tracked.Spec.TargetTrackingConfiguration; config != nil {
			if source, err := l.source(p.Group, config); err == nil { // reconcile reports the error
				consider(source.NextRead(now, l.period()))
			}
		}
	}
	return next
}

// reconcile takes one step for a plan. What it writes wakes the loop for the next.
func (l *leader) reconcile(ctx context.Context, seen *plan, now time.Time) error {
	if seen.Pending != nil {
		if now.Sub(seen.Pending.Decided).Abs() < abandonedAfter {
			return nil
		}
		return l.complete(ctx, l.fence, seen)
	}
	group, err := l.groupOf(ctx, seen)
	if errors.Is(err, autoscalingapi.ErrNoGroup) || len(seen.Policies)+len(seen.Actions) == 0 && !seen.failing() {
		return l.remove(ctx, seen)
	}
	if err != nil || group.Deleting {
		return err
	}
	if seen.hasDueAction(now) {
		return l.decide(ctx, l.fence, seen, func(p *plan) error {
			p.runDueAction(group, now)
			return nil
		})
	}
	if seen.Desired != group.Desired {
		return l.decide(ctx, l.fence, seen, func(p *plan) error {
			p.Desired = group.Desired
			p.Resized = now
			return nil
		})
	}
	policies, readErr := l.readTracking(ctx, seen, group, now)
	if len(policies) == 0 {
		return readErr
	}
	err = l.decide(ctx, l.fence, seen, func(p *plan) error {
		p.track(group, policies, now)
		return nil
	})
	return errors.Join(readErr, err)
}

// remove deletes a plan, unless it has changed since it was read.
func (l *leader) remove(ctx context.Context, seen *plan) error {
	_, err := records.Change(ctx, l.records, func(tx *records.Tx) (any, error) {
		if reflect.DeepEqual(records.Find[plan](tx.Snapshot(seen.Account), seen.ID), seen) {
			tx.Guard(l.fence)
			tx.Delete(seen)
		}
		return nil, nil
	}, seen.Account)
	return err
}
