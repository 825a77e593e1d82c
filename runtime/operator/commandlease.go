package operator

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
)

// newCommandLease creates the lease with which a command excludes others of its kind.
func newCommandLease(cfg *config.Config, conn *messaging.Conn, key, command string) (*kvsync.Lease, error) {
	size, err := cluster.DeclaredSize(cfg)
	if err != nil {
		return nil, err
	}
	bucket := kvstore.OpenSyncBucket(conn.JetStream(), kvstore.WithSize(size))
	return kvsync.NewLease(bucket, key, cfg.Node.Name+"/"+command, cfg.Locks.TTL), nil
}

// withCommandLease calls run while holding the lease for key, so that only one such command runs at a time. The
// context of run ends if the lease is lost.
func withCommandLease(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, key, command string,
	progress func(string), run func(context.Context) error,
) error {
	lease, err := newCommandLease(cfg, conn, key, command)
	if err != nil {
		return err
	}
	return lockadmin.WithLease(ctx, lease, progress, run)
}
