package operator

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/s3"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

// CheckAccountRemovable returns an error that lists an account's locked S3 object versions, if it has any. The daemons
// check again, but only after the account's keys have stopped working.
func CheckAccountRemovable(ctx context.Context, cfg *config.Config, conn *messaging.Conn, account string) error {
	size, err := cluster.DeclaredSize(cfg)
	if err != nil {
		return err
	}
	open := func(name string) *kvstore.Bucket { return kvstore.Open(conn.JetStream(), name, kvstore.WithSize(size)) }
	objects := s3.New(domainapi.Host{Bucket: open}, index.New(open(index.Bucket), index.Options{}))
	if err := objects.CheckAccountRemovable(ctx, account); err != nil {
		return fmt.Errorf("cannot delete account %s: %w", account, err)
	}
	return nil
}
