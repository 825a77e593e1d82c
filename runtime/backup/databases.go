package backup

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/rds"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// startDatabaseRecords returns a service that only reads and writes records, until stop is called.
func startDatabaseRecords(
	ctx context.Context, conn *messaging.Conn, opts ...kvstore.Option,
) (service *rds.Service, stop func()) {
	service = rds.New(rds.Deps{Host: domainapi.Host{
		Bucket: func(name string) *kvstore.Bucket { return kvstore.Open(conn.JetStream(), name, opts...) },
		Log:    slog.New(slog.DiscardHandler),
	}})
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = service.RunRecords(ctx) }) // returns only the cause of ctx
	return service, func() {
		cancel()
		running.Wait()
	}
}

// restoreArchives gives the databases the log that was archived after the copy of their records.
func restoreArchives(ctx context.Context, conn *messaging.Conn, size clustersize.Size, archives json.RawMessage) error {
	if len(archives) == 0 {
		return nil
	}
	service, stop := startDatabaseRecords(ctx, conn, kvstore.WithSize(size))
	defer stop()
	return service.RestoreArchives(ctx, archives)
}
