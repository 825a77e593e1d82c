package operator

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
)

// WithSelftestLease calls run once no other self-test is running in the cloud.
func WithSelftestLease(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, progress func(string),
	run func(context.Context) error,
) error {
	return withCommandLease(ctx, cfg, conn, lockadmin.SelftestLeaseKey, "selftest", progress, run)
}
