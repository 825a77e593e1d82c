package sqs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	maintainDebounce = 50 * time.Millisecond
	// sweepBatch is how many deleted queues one pass removes for an account.
	sweepBatch = 50
)

type taskKey struct{ account, id string }

// runMaintenance campaigns for the lease only while there is work, so that an idle service renews no lease.
func (s *Service) runMaintenance(ctx context.Context) error {
	wake, changed := reconciler.NewWake()
	defer s.records.OnChange(func(string) { wake() })()
	awaitWork := func(ctx context.Context, wanted bool) {
		for ctx.Err() == nil && s.hasMaintenance() != wanted {
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
	for awaitWork(ctx, true); ctx.Err() == nil; awaitWork(ctx, true) {
		busy, stop := context.WithCancel(ctx)
		var watcher sync.WaitGroup
		watcher.Go(func() {
			awaitWork(busy, false)
			stop()
		})
		err := s.maintain(busy)
		failed := busy.Err() == nil
		stop()
		watcher.Wait()
		if failed {
			return err
		}
	}
	return context.Cause(ctx)
}

func (s *Service) hasMaintenance() bool {
	return slices.ContainsFunc(s.records.Snapshots(), func(snap *records.Snapshot) bool {
		return snap.Len(kindDeletedQueue) > 0 || records.Count[moveTask](snap, activeTasks()) > 0
	})
}

// maintain runs move tasks and removes deleted queues while this node holds the lease.
func (s *Service) maintain(ctx context.Context) error {
	options := controller.Options{
		Lease:    s.lease,
		Home:     s.host.Bucket(Bucket),
		Log:      s.host.Log,
		Observe:  s.host.Observe,
		Debounce: maintainDebounce,
	}
	newWorker := func(_ context.Context, key taskKey, _ *controller.Worker) controller.Pass {
		return s.newMover(key.account, key.id).step
	}
	return controller.Run(ctx, options, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		t.Watch(ctx, "records", s.records.Watch)
		keepWorkers := controller.Each(ctx, t, controller.WorkerOptions{Debounce: time.Millisecond}, s.tasks, newWorker)
		return func(ctx context.Context) (time.Duration, error) {
			_, workersErr := keepWorkers(ctx)
			revisit, sweepErr := s.sweep(ctx)
			return revisit, errors.Join(workersErr, sweepErr)
		}, nil
	})
}

// tasks lists the active move tasks. A worker sets its own pace, so only a change of the status wakes it.
func (s *Service) tasks(ctx context.Context) (map[taskKey]uint64, error) {
	accounts, err := s.records.ReadAll(ctx)
	versions := map[taskKey]uint64{}
	for _, snap := range accounts {
		err = errors.Join(err, snap.Fault())
		for task := range records.Where[moveTask](snap, activeTasks()) {
			versions[taskKey{task.Account, task.ID}] = controller.Version(task.Status)
		}
	}
	return versions, err
}

// sweep removes the deleted queues whose names are free again, and returns when the next one is due.
func (s *Service) sweep(ctx context.Context) (revisit time.Duration, failed error) {
	for _, snap := range s.records.Snapshots() {
		var due []*deletedQueue
		for deleted := range records.Each[deletedQueue](snap) {
			wait := nameReservation - time.Since(deleted.Created)
			if wait <= 0 && len(due) < sweepBatch {
				due = append(due, deleted)
			} else if wait = max(wait, maintainDebounce); revisit == 0 || wait < revisit {
				revisit = wait
			}
		}
		if len(due) > 0 {
			failed = errors.Join(failed, s.forget(ctx, snap.Account, due))
		}
	}
	return revisit, failed
}

// forget drops the messages of deleted queues, in case DeleteQueue could not, and then their records.
func (s *Service) forget(ctx context.Context, account string, due []*deletedQueue) error {
	for _, deleted := range due {
		if err := s.messages.Drop(ctx, deleted.stored()); err != nil {
			return err
		}
	}
	return s.change(ctx, account, func(tx *records.Tx, _ *records.Snapshot) error {
		for _, deleted := range due {
			tx.Delete(deleted)
		}
		return nil
	})
}

// removeAccount deletes an account's queues and then its messages, including those of other services' work queues.
func (s *Service) removeAccount(ctx context.Context, account string) (left int, err error) {
	if !s.host.FormatEnabled(formats.Queues) {
		return 0, nil
	}
	if left, err := accountapi.Records(s.host.Bucket(Bucket))(ctx, account); left > 0 || err != nil {
		return left, err
	}
	return 0, s.messages.DropAccount(ctx, account)
}

// brokenRedrives finds the queues whose dead-letter queue was deleted.
func (s *Service) brokenRedrives(snap *records.Snapshot) []domainapi.Problem {
	var problems []domainapi.Problem
	for q := range records.Each[queue](snap) {
		if _, reason := s.deadLetterQueue(snap, q); reason != "" {
			problems = append(problems, domainapi.Problem{
				Resource: "queue " + q.Name,
				Severity: domainapi.Warning,
				Detail:   "has a dead-letter queue that does not exist, so failing messages stay in the queue",
				Remedy:   "aws sqs get-queue-attributes --attribute-names RedrivePolicy --queue-url " + q.Name,
				Grace:    2 * nameReservation, // as while the dead-letter queue is replaced
			})
		}
	}
	return problems
}
