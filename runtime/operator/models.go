package operator

import (
	"context"
	"sync"

	"github.com/mulgadc/spinifex/domains/ochre"
	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// The types of the commands for models.
type (
	// ModelImport describes a model to add.
	ModelImport = catalog.Import
	// ModelTerms are a model's quotas and prices.
	ModelTerms = catalog.Terms
)

// Models are the cloud's catalog and the store of its weights.
type Models struct {
	*ochre.Admin
	Blobs objectstore.Store
}

// WithModels calls do with the cloud's models. Blobs is nil unless weights are needed.
func WithModels(ctx context.Context, cfg *config.Config, conn *messaging.Conn, weights bool, do func(Models) error) error {
	size, err := DeclaredSize(cfg)
	if err != nil {
		return err
	}
	m := Models{Admin: ochre.NewAdmin(kvstore.Open(conn.JetStream(), ochre.Bucket, kvstore.WithSize(size)))}
	if weights {
		blobs, err := OpenBlobs(ctx, cfg, conn)
		if err != nil {
			return err
		}
		defer blobs.Close()
		m.Blobs = blobs
	}
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	following.Go(func() { _ = m.Run(ctx) }) // it returns only the cause of ctx
	return do(m)
}
