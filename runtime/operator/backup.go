package operator

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/backup"
	"github.com/mulgadc/spinifex/runtime/backup/repository"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
)

// CreateBackup is [backup.TakeComplete] for a command, which has no lease yet.
func CreateBackup(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, repo *repository.Repository,
	opts backup.CompleteBackupOptions,
) (backup.CompleteBackup, error) {
	lease, err := newCommandLease(cfg, conn, lockadmin.CreateLeaseKey, lockadmin.CreateLeaseRole)
	if err != nil {
		return backup.CompleteBackup{}, err
	}
	return backup.TakeComplete(ctx, cfg, conn, lease, repo, opts)
}
