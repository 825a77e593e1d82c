package iam

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// awaitingCalls is the progress of a deletion that has removed everything except IAM's own records.
const awaitingCalls = "waiting for in-flight requests to finish"

// CreateTemporaryAccount creates an account that the daemons delete after lifetime, in case its creator has died.
func (s *Service) CreateTemporaryAccount(
	ctx context.Context, name string, lifetime time.Duration,
) (Administrator, error) {
	return s.createAccount(ctx, name, "", now().Add(lifetime))
}

// Emptied reports whether the account's deletion has removed its resources from all other services.
func (a Account) Emptied() bool {
	return a.State == AccountDeleted || a.State == AccountDeleting && a.Doing == awaitingCalls
}

// maintain sets up an active account, or begins its deletion if it has expired. It returns when to check the account
// again, or 0 for never.
func (w *accountWork) maintain(ctx context.Context, r kvstore.Record[accountRecord]) (time.Duration, error) {
	if r.Value.Expires.IsZero() {
		return 0, w.make(ctx, r)
	}
	if left := time.Until(r.Value.Expires); left > 0 {
		return left, w.make(ctx, r)
	}
	r.Value.State = AccountDeleting
	r.Value.Changed = now()
	return lookAgain, w.save(ctx, r)
}
