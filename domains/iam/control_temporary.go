package iam

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// temporaryControlName names the policy of a temporary account. The operator's policies cannot have a colon.
func temporaryControlName(account string) string { return "selftest:" + account }

// LimitTemporaryAccount attaches a new service control policy to a temporary account, unless it already has one from
// this method. The account's deletion also deletes the policy, so a caller that is killed leaves nothing behind.
func (s *Service) LimitTemporaryAccount(ctx context.Context, id string, file []byte) error {
	account, err := s.Account(ctx, id)
	if err != nil {
		return err
	}
	if account.Expires.IsZero() || account.State != AccountActive {
		return fmt.Errorf("account %s is not an active temporary account: %w", id, ErrAccountState)
	}
	p, err := s.newControlPolicy(ctx, temporaryControlName(id), file)
	if err != nil {
		return err
	}
	p.Targets = []string{id}
	return s.changeControls(ctx, func(r *controlRecord) error {
		if _, err := r.find(p.Name); err != nil {
			r.Policies = append(r.Policies, p)
		}
		return nil
	})
}

// controlsOf is controls.of, but exempts the self-test's temporary account, which belongs to the operator, from the
// policies of AllAccounts.
func (v *view) controlsOf(account string) ([][]policy.Source, error) {
	levels, err := v.controls.of(account)
	if levels == nil {
		return nil, err
	}
	if a := v.accounts[accountKey(account)]; a == nil || a.Expires.IsZero() {
		return levels, nil
	}
	if own, limited := v.controls.levels[account]; limited {
		return [][]policy.Source{own}, nil
	}
	return nil, nil
}
