package operator

import (
	"context"
	"errors"
	"slices"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// isCommandLease reports whether a key is one that commands hold.
func isCommandLease(key string) bool {
	return slices.Contains([]string{CreateLeaseKey, leaveLeaseKey, moveLeaseKey, selftestLeaseKey}, key)
}

// newCommandLease creates the lease with which a command excludes others of its kind.
func newCommandLease(cfg *config.Config, conn *messaging.Conn, key, command string) (*kvsync.Lease, error) {
	size, err := DeclaredSize(cfg)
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
	return withLease(ctx, lease, progress, run)
}

// withLease calls run while holding a lease that commands share. The context of run ends if the lease is lost.
func withLease(ctx context.Context, lease *kvsync.Lease, progress func(string), run func(context.Context) error) error {
	token, err := lease.TryLock(ctx)
	if held, ok := errors.AsType[*kvsync.HeldError](err); ok {
		progress("waiting for another command to finish or its lease to expire: " + held.Current.Holder)
		token, err = lease.Lock(ctx)
	}
	if err != nil {
		return err
	}
	defer lease.Unlock(context.WithoutCancel(ctx), token)
	return run(lease.Context(ctx))
}
