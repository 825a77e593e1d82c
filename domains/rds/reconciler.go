package rds

import (
	"context"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// LeaseKey is held by the one node that runs the databases' workers.
const LeaseKey = "rds.reconciler"

// leader is one term of that lease.
type leader struct {
	*Service
	term    *controller.Term
	fence   *kvstore.Fence
	workers map[string]*worker
}

func (s *Service) reconcile(ctx context.Context) error {
	o := controller.Options{
		Lease: s.Lease, Home: s.Bucket(Bucket), Log: s.Log, Observe: s.Observe,
		Woken: s.changed, Debounce: 20 * time.Millisecond,
	}
	return controller.Run(ctx, o, func(termCtx context.Context, t *controller.Term) (controller.Pass, error) {
		fence, err := t.Fence(termCtx, s.Bucket(Bucket))
		if err != nil {
			return nil, err
		}
		l := &leader{Service: s, term: t, fence: fence, workers: map[string]*worker{}}
		tidy, untidy := reconciler.NewWake()
		t.Go(termCtx, func(ctx context.Context) { l.keepTidy(ctx, untidy) })
		return func(ctx context.Context) (time.Duration, error) {
			all, err := s.records.ReadAll(ctx)
			if err != nil {
				return 0, err
			}
			tidy()
			return 0, l.assign(termCtx, all)
		}, nil
	})
}

// assign keeps a worker for each database, so that a slow one holds up no other's failover.
func (l *leader) assign(ctx context.Context, all []*records.Snapshot) (err error) {
	exists := map[string]bool{}
	for _, account := range all {
		err = errors.Join(err, account.Fault())
		for d := range records.Each[database](account) {
			exists[d.ID] = true
			w := l.workers[d.ID]
			if w == nil {
				w = l.startWorker(ctx, d)
				l.workers[d.ID] = w
			}
			if w.announced != d.Serial {
				w.announced = d.Serial
				w.wake()
			}
		}
	}
	for id, w := range l.workers {
		if !exists[id] {
			w.stop()
			delete(l.workers, id)
		}
	}
	return err
}

// write changes an account's records through the fence, and only on a complete view of them.
func (l *leader) write(ctx context.Context, account string, decide func(*records.Tx) error) error {
	_, err := records.Change(ctx, l.records, func(tx *records.Tx) (none, error) {
		tx.Guard(l.fence)
		if err := tx.Snapshot(account).Fault(); err != nil {
			return none{}, err
		}
		return none{}, decide(tx)
	}, account)
	return err
}

// pause waits for a time or a wake-up, and reports whether ctx lasts.
func pause(ctx context.Context, d time.Duration, woken <-chan struct{}) bool {
	select {
	case <-ctx.Done():
	case <-woken:
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
