package operator

import (
	"context"
	"errors"
	"slices"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// moveLeaseKey elects the one command that moves blobs.
const moveLeaseKey = "objects.move"

// OpenBlobs returns the cloud's object store for a command.
func OpenBlobs(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (*objects.Store, error) {
	size, err := DeclaredSize(cfg)
	if err != nil {
		return nil, err
	}
	open := func(name string) *kvstore.Bucket { return kvstore.Open(conn.JetStream(), name, kvstore.WithSize(size)) }
	enabled, err := formats.Read(ctx, open(messaging.NodesBucket))
	if err != nil {
		return nil, err
	}
	store := objects.New(cfg, open)
	store.FrameWhen(func() bool { return slices.Contains(enabled, formats.FramedBlobs) })
	return store, nil
}

// MoveBlobs moves all blobs to an engine; see objects.Store.Move.
func MoveBlobs(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, engine string, report func(objects.Progress),
) (moved objects.Progress, err error) {
	store, err := OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return moved, err
	}
	defer store.Close()
	told := func(step string) { report(objects.Progress{Step: step}) }
	err = exclusively(ctx, cfg, conn, moveLeaseKey, "move", told, func(ctx context.Context) (err error) {
		moved, err = store.Move(ctx, engine, report)
		return err
	})
	return moved, err
}

// exclusively runs a command under a lease. Its context ends when the lease is lost.
func exclusively(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, key, command string,
	told func(string), run func(context.Context) error,
) error {
	size, err := DeclaredSize(cfg)
	if err != nil {
		return err
	}
	sync := kvstore.OpenSyncBucket(conn.JetStream(), kvstore.WithSize(size))
	lease := kvsync.NewLease(sync, key, cfg.Node.Name+"/"+command, cfg.Locks.TTL)
	token, err := lease.TryLock(ctx)
	if held, ok := errors.AsType[*kvsync.HeldError](err); ok {
		told("waiting for another such command, or until it counts as dead: " + held.Current.Holder)
		token, err = lease.Lock(ctx)
	}
	if err != nil {
		return err
	}
	defer lease.Unlock(context.WithoutCancel(ctx), token)
	return run(lease.Context(ctx))
}

// checkBlobsSurvive refuses the removal of a node that may have the only copy of a blob.
func checkBlobsSurvive(ctx context.Context, cfg *config.Config, conn *messaging.Conn, name string) error {
	store, err := OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return err
	}
	defer store.Close()
	return store.CheckRemovable(ctx, name)
}
