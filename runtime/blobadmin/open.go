package blobadmin

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// OpenBlobs returns the cloud's object store for a command.
func OpenBlobs(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (*objects.Store, error) {
	size, err := cluster.DeclaredSize(cfg)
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
	store.EncryptWhen(func() bool { return slices.Contains(enabled, formats.EncryptedBlobs) })
	return store, nil
}
