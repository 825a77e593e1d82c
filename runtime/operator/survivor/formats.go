package survivor

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// checkFormats refuses the data of a later release, because the draft would lack the fields and blobs that this one
// does not know, and replaces the only copy.
func (d *draft) checkFormats(ctx context.Context) error {
	enabled, err := formats.Read(ctx, d.bucket(messaging.NodesBucket))
	if err != nil {
		return err
	}
	d.report.NewFormats = formats.Missing(formats.Supported(), enabled)
	return formats.Check(enabled, formats.Supported())
}

// finalizeUpgrade shuts out earlier releases, which cannot reach the blobs of a recovered cloud. A hold on only the
// formats of a later release stays.
func (d *draft) finalizeUpgrade(ctx context.Context) error {
	locks := kvstore.OpenSyncBucket(d.conn.JetStream(), kvstore.WithSize(d.size))
	if err := kvstore.RaiseSyncVersion(ctx, locks); err != nil { // releases without formats check nothing else
		return err
	}
	if len(d.report.NewFormats) == 0 {
		return nil
	}
	d.report.note("The recovery ends any trial and makes the upgrade to this release final: " +
		"earlier releases can no longer start or join. See docs/ops/upgrades.md#when-an-upgrade-is-final.")
	nodes := d.bucket(messaging.NodesBucket)
	if err := formats.ReleaseHold(ctx, nodes); err != nil {
		return err
	}
	return formats.Enable(ctx, nodes, d.report.NewFormats)
}
