package ecs

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// orphans are the machines and interfaces of tasks that have stopped or do not exist, such as those of a launch that
// came too late. The records must have been read after the world was observed.
func (s *Service) orphans(w *world, accounts []*records.Snapshot) (found []machinesapi.Garbage) {
	byAccount := map[string]*records.Snapshot{}
	for _, now := range accounts {
		byAccount[now.Account] = now
	}
	past := func(p phase, account, id string) bool {
		now := byAccount[account]
		if now == nil {
			return true
		}
		t := records.Find[task](now, id)
		return t == nil && now.Fault() == nil || t != nil && t.Phase > p
	}
	const reason = "its ECS task has stopped"
	for id, m := range w.machines {
		if !retired(m) && past(stopping, m.Account, id) {
			found = append(found, machinesapi.Garbage{Kind: "machine", ID: id, Reason: reason,
				Remove: func(ctx context.Context) error { return s.deps.Machines.Retire(ctx, m.Account, id) }})
		}
	}
	for id, i := range w.interfaces {
		if m := w.machines[id]; (m == nil || m.State.AtRest()) && past(deprovisioning, i.Account, id) {
			found = append(found, machinesapi.Garbage{Kind: "interface", ID: i.ID, Reason: reason,
				Remove: func(ctx context.Context) error { return s.interfaces().Withdraw(ctx, i.Account, i.ID) }})
		}
	}
	return found
}

func (s *Service) findGarbage(ctx context.Context) ([]machinesapi.Garbage, error) {
	w, err := s.observe(ctx, nil)
	if err != nil {
		return nil, err
	}
	accounts, err := s.records.ReadAll(ctx)
	if err != nil {
		return nil, err
	}
	return s.orphans(w, accounts), nil
}

// removeAccount stops an account's services and tasks, and deletes its records once the scheduler has released what
// they had. Targets do not drain: their groups go with the account.
func (s *Service) removeAccount(ctx context.Context, account string) (int, error) {
	left, err := records.Change(ctx, s.records, func(tx *records.Tx) (left int, err error) {
		now := tx.Snapshot(account)
		for _, svc := range slices.Collect(records.Each[service](now)) {
			if svc.Status == active && tx.Room() > 0 {
				svc = new(*svc)
				svc.Status = draining
				tx.Put(svc)
			}
			if svc.Status != inactive {
				left++
			}
		}
		for _, t := range slices.Collect(records.Each[task](now)) {
			if t.Phase < stopping && tx.Room() > 0 {
				t = t.next()
				t.stop(time.Now().UTC(), byUser, "The account is being deleted")
				t.Phase = stopping
				tx.Put(t)
			}
			if t.Phase != stopped {
				left++
			}
		}
		return left, nil
	}, account)
	for more := err == nil && left == 0; more && err == nil; {
		more, err = records.Change(ctx, s.records, func(tx *records.Tx) (bool, error) {
			for kind := range kinds() {
				for _, r := range tx.Snapshot(account).All(kind) {
					if tx.Room() == 0 {
						return true, nil
					}
					tx.Delete(r.(records.Record))
				}
			}
			return false, nil
		}, account)
	}
	if err != nil || left > 0 {
		return left, err
	}
	return accountapi.Records(s.deps.Host.Bucket(Bucket))(ctx, account) // the mark
}
