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
	"github.com/mulgadc/spinifex/runtime/blobadmin"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

// Types that the model commands use.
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

// WithModels calls do with the cloud's models. Blobs is nil unless needWeights is set.
func WithModels(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, needWeights bool, do func(Models) error,
) error {
	size, err := cluster.DeclaredSize(cfg)
	if err != nil {
		return err
	}
	m := Models{Admin: ochre.NewAdmin(kvstore.Open(conn.JetStream(), ochre.Bucket, kvstore.WithSize(size)))}
	if needWeights {
		blobs, err := blobadmin.OpenBlobs(ctx, cfg, conn)
		if err != nil {
			return err
		}
		defer blobs.Close()
		m.Blobs = blobs
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wg.Go(func() { _ = m.Run(ctx) }) // it returns only the cause of ctx
	return do(m)
}
