package sns

import (
	"context"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// sweepInterval is the least time between two sweeps. Clients never see what waits for one.
const sweepInterval = time.Minute

// runSweep deletes the subscriptions that have expired or lost their topic. It runs on every daemon, because it is safe
// to repeat, and sleeps until a record changes unless a subscription is going to expire.
func (s *Service) runSweep(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	wake := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	defer s.records.OnChange(func(string) { wake() })()
	for {
		select {
		case <-time.After(sweepInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		unconfirmed, err := s.sweep(ctx, time.Now())
		if err != nil && ctx.Err() == nil {
			s.host.Log.Warn("cannot delete expired SNS subscriptions; will retry", "error", err)
		}
		if unconfirmed || err != nil {
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// sweep makes one pass, and reports whether it saw a subscription that is not confirmed.
func (s *Service) sweep(ctx context.Context, now time.Time) (unconfirmed bool, err error) {
	for _, snap := range s.records.Snapshots() {
		garbage := false
		for sub := range records.Each[subscription](snap) {
			unconfirmed = unconfirmed || sub.State != stateConfirmed
			garbage = garbage || !sub.live(snap, now)
		}
		if garbage {
			dead := func(snap *records.Snapshot, sub *subscription) bool { return !sub.live(snap, now) }
			err = errors.Join(err, s.deleteSubscriptions(ctx, snap.Account, dead))
		}
	}
	return unconfirmed, err
}

// deleteSubscriptions deletes the matching subscriptions to an account's topics, in as many transactions as it takes.
func (s *Service) deleteSubscriptions(
	ctx context.Context, account string, matches func(*records.Snapshot, *subscription) bool,
) error {
	for more := true; more; {
		err := s.change(ctx, account, func(tx *records.Tx, snap *records.Snapshot) error {
			more = false
			for _, record := range snap.All(kindSubscription) {
				sub := record.(*subscription)
				if !matches(snap, sub) {
					continue
				}
				if more = tx.Room() == 0; more {
					break
				}
				tx.Delete(sub)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// removeAccount deletes an account's records, and its subscriptions to the topics of other accounts.
func (s *Service) removeAccount(ctx context.Context, account string) (left int, err error) {
	snaps, err := s.records.ReadAll(ctx)
	if err != nil {
		return 0, err
	}
	owned := func(_ *records.Snapshot, sub *subscription) bool { return sub.Subscriber == account }
	for _, snap := range snaps {
		if snap.Account == account || records.Count[subscription](snap, byOwner.Is(account)) == 0 {
			continue
		}
		if err := s.deleteSubscriptions(ctx, snap.Account, owned); err != nil {
			return 0, err
		}
	}
	return accountapi.Records(s.host.Bucket(Bucket))(ctx, account)
}
