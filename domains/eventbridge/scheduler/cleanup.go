package scheduler

import (
	"context"

	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// removeAccount deletes an account's records. The cursors go first, in transactions, so that the firing loop cannot
// write one again while the other keys are deleted one by one.
func (s *Service) removeAccount(ctx context.Context, account string) (left int, err error) {
	deleteCursors := func(tx *records.Tx) (more bool, err error) {
		for _, c := range tx.Snapshot(account).All(kindCursor) {
			if tx.Room() == 0 {
				return true, nil
			}
			tx.Delete(c.(*cursor))
		}
		return false, nil
	}
	for more := true; more; {
		more, err = records.Change(ctx, s.records, deleteCursors, account)
		if err != nil {
			return 0, err
		}
	}
	return accountapi.Records(s.host.Bucket(Bucket))(ctx, account)
}
