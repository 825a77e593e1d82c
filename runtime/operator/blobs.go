package operator

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/blobadmin"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// MoveBlobs moves all blobs to an engine; see objects.Store.Move.
func MoveBlobs(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, engine string, report func(objects.Progress),
) (moved objects.Progress, err error) {
	store, err := blobadmin.OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return moved, err
	}
	defer store.Close()
	progress := func(step string) { report(objects.Progress{Step: step}) }
	move := func(ctx context.Context) (err error) {
		moved, err = store.Move(ctx, engine, report)
		return err
	}
	err = withCommandLease(ctx, cfg, conn, lockadmin.MoveLeaseKey, "move", progress, move)
	return moved, err
}

// checkBlobsSurvive returns an error if the node to remove may have the only copy of a blob.
func checkBlobsSurvive(ctx context.Context, cfg *config.Config, conn *messaging.Conn, name string) error {
	store, err := blobadmin.OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return err
	}
	defer store.Close()
	return store.CheckRemovable(ctx, name)
}
