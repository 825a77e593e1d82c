package rds

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/state/records"
)

// RotateManaged implements secretsapi.Rotator. The worker publishes the new password once the engine accepts it.
func (s *Service) RotateManaged(ctx context.Context, account, name string) error {
	_, err := records.Change(ctx, s.records, func(tx *records.Tx) (any, error) {
		owns := func(d *database) bool { return d.Managed && d.secretName() == name }
		found := records.First(tx.Snapshot(account), owns)
		switch {
		case found == nil:
			return nil, fmt.Errorf("no database has the master user secret %s", name)
		case found.Published != found.Passwords:
			return nil, nil
		case found.Status != available:
			return nil, fmt.Errorf("the database %s is %s, not available", found.name(), found.Status)
		}
		d := records.Edit[database](tx, account, found.ID)
		if err := s.setPassword(d, rand.Text()); err != nil {
			return nil, err
		}
		d.save(tx)
		return nil, nil
	}, account)
	return err
}
