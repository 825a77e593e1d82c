package cloudtrail

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	deliveryInterval = 30 * time.Second
	// settleTime is how long a stopped trail waits for the events of calls that were in progress.
	settleTime = 3 * time.Second
	// clockSkew allows for the difference between the clocks of a gateway and of the audit log's leader.
	clockSkew = time.Minute
	debounce  = 10 * time.Millisecond
	// maxPasses bounds the trails that hold a batch in memory. After a failover, all of them start together.
	maxPasses = 4
)

type trailKey struct{ account, id string }

// WatchTrails calls changed when a trail has changed, until ctx ends.
func (s *Service) WatchTrails(ctx context.Context, changed func()) error {
	return s.records.WatchIf(func(_ *records.Snapshot, before, after any) bool {
		_, was := before.(*trail)
		_, is := after.(*trail)
		return was || is
	})(ctx, changed)
}

// runWorkers runs one worker for each trail while this node holds the lease.
func (s *Service) runWorkers(ctx context.Context) error {
	options := controller.Options{
		Lease:    s.lease,
		Home:     s.home,
		Log:      s.host.Log,
		Observe:  s.host.Observe,
		Debounce: debounce,
	}
	slots := make(chan struct{}, maxPasses)
	newWorker := func(_ context.Context, key trailKey, _ *controller.Worker) controller.Pass {
		return func(ctx context.Context) (time.Duration, error) {
			select {
			case slots <- struct{}{}:
				defer func() { <-slots }()
				return s.reconcile(ctx, key)
			case <-ctx.Done():
				return 0, context.Cause(ctx)
			}
		}
	}
	return controller.Run(ctx, options, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		t.Watch(ctx, "trails", s.WatchTrails)
		return controller.Each(ctx, t, controller.WorkerOptions{Debounce: debounce}, s.versions, newWorker), nil
	})
}

func (s *Service) versions(ctx context.Context) (map[trailKey]uint64, error) {
	accounts, err := s.records.ReadAll(ctx)
	versions := map[trailKey]uint64{}
	for _, account := range accounts {
		err = errors.Join(err, account.Fault())
		for t := range records.Each[trail](account) {
			versions[trailKey{t.Account, t.ID}] = account.Rev(kindTrail, t.ID)
		}
	}
	return versions, err
}

// reconcile makes one delivery to each destination of a trail, and then stores the progress.
func (s *Service) reconcile(ctx context.Context, key trailKey) (revisit time.Duration, err error) {
	now, err := s.records.Read(ctx, key.account)
	if err != nil {
		return 0, err
	}
	t := records.Find[trail](now, key.id)
	if t == nil {
		return 0, now.Fault()
	}
	d := delivery{service: s, trail: t, progress: progressOf(now, t)}
	revisit = d.run(ctx)
	remove := t.Deleted && revisit == 0
	if !remove && reflect.DeepEqual(d.progress, progressOf(now, t)) {
		return revisit, d.failure
	}
	err = s.change(ctx, t.Account, func(tx *records.Tx) error {
		current := tx.Snapshot(t.Account)
		switch {
		case records.Find[trail](current, t.ID) == nil:
		case remove:
			if stored := records.Find[progress](current, t.ID); stored != nil {
				tx.Delete(stored)
			}
			tx.Delete(t)
		default:
			tx.Put(new(d.progress))
		}
		return nil
	})
	return revisit, errors.Join(d.failure, err)
}
