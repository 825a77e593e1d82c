package selftest

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/runtime/operator"
)

const (
	accountName = "spinifex-selftest"
	// expiryMargin allows for clocks that differ between nodes.
	expiryMargin = time.Minute
	// minCleanupTime applies if the run's timeout is shorter.
	minCleanupTime = 30 * time.Second
)

// needsDeletion reports whether a run has left an account. The name alone proves nothing, because an operator may
// give it to any account, but no other command can set an expiry.
func needsDeletion(a operator.Account) bool {
	deleted := a.State == operator.AccountDeleting || a.State == operator.AccountDeleted
	return a.Name == accountName && !a.Expires.IsZero() && !deleted
}

// deleteAbandonedAccounts must run under the lease, which guarantees that no other run is using its account.
func (s *session) deleteAbandonedAccounts(ctx context.Context) error {
	accounts, err := s.accounts.Accounts(ctx)
	if err != nil {
		return err
	}
	for _, account := range accounts {
		if !needsDeletion(account) {
			continue
		}
		s.Progress("deleting the account " + account.ID + " of an interrupted run")
		if _, err := s.accounts.DeleteAccount(ctx, account.ID); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) createAccount(ctx context.Context) error {
	// An interrupt must not leave an account whose ID this run never learned.
	creating, cancel := withTimeout(context.WithoutCancel(ctx), s.Timeout)
	defer cancel()
	admin, err := s.accounts.CreateTemporaryAccount(creating, accountName, 2*s.Timeout+expiryMargin)
	if err != nil {
		return err
	}
	s.account = admin.Account
	s.keys = sigv4.Credentials{AccessKeyID: admin.AccessKeyID, Secret: admin.Secret}
	return s.liftQuotas(ctx)
}

// liftQuotas exempts the account from the limits for tenants, because what it needs grows with the number of nodes.
func (s *session) liftQuotas(ctx context.Context) error {
	quotas, err := operator.OpenQuotas(s.cfg, s.conn)
	if err != nil {
		return err
	}
	if enforced, err := quotas.Enforced(ctx); err != nil || !enforced {
		return err
	}
	lines, err := quotas.List(ctx, s.account)
	if err != nil {
		return err
	}
	for _, line := range lines {
		if err := quotas.SetLimit(ctx, s.account, line.Dimension, quotaapi.Unlimited, accountName); err != nil {
			return err
		}
	}
	return nil
}

// deleteAccount deletes the run's account, if it has one, and waits until its resources are gone.
func (s *session) deleteAccount(ctx context.Context) error {
	if s.account == "" {
		return nil
	}
	s.Progress("deleting the temporary account")
	ctx, cancel := withTimeout(ctx, max(s.Timeout, minCleanupTime))
	defer cancel()
	err := await(ctx, func() error {
		account, err := s.accounts.Account(ctx, s.account)
		if err == nil && needsDeletion(account) {
			account, err = s.accounts.DeleteAccount(ctx, s.account)
		}
		if err != nil {
			return pendingError{err}
		}
		if !account.Emptied() {
			return pending("%s", cmp.Or(account.Doing, "no daemon has begun the deletion"))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("delete account %s: %w", s.account, err)
	}
	return nil
}
