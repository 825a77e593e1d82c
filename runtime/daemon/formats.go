package daemon

import (
	"context"
	"errors"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/formatupgrade"
	"github.com/mulgadc/spinifex/runtime/node"
)

// loadFormats creates the format gate. It fails if this release cannot read what the cloud stores.
func (p *process) loadFormats(ctx context.Context) error {
	p.formats = formats.NewGate(p.bucket(messaging.NodesBucket))
	if !p.runs(node.RoleDaemon) {
		// Other roles also start while no daemon runs; the gate's loop catches up.
		ctx, cancel := context.WithTimeout(ctx, jetStreamTimeout)
		defer cancel()
		if err := p.formats.Load(ctx); errors.Is(err, formats.ErrUnsupported) {
			return err
		}
		return nil
	}
	if err := p.retry(ctx, "cannot read the enabled storage formats yet", p.formats.Load); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	var err error
	switch {
	case p.newStore:
		err = p.formatUpgrader().EnableAll(ctx)
	case p.embedded != nil && !p.member.state.Clustered():
		err = p.formatUpgrader().EnableIfAlone(ctx, p.processInfo())
	}
	if err == nil && len(p.formats.Pending()) < len(formats.Supported()) {
		err = kvstore.RaiseSyncVersion(ctx, p.sync) // rebuilding the locks resets it
	}
	if err != nil {
		p.log.Warn("cannot enable storage formats yet", "error", err)
	}
	return nil
}

func (p *process) formatUpgrader() *formatupgrade.FormatUpgrader {
	return &formatupgrade.FormatUpgrader{
		Conn:  p.conn,
		Gate:  p.formats,
		Nodes: p.bucket(messaging.NodesBucket),
		Sync:  p.sync,
		Log:   p.log,
	}
}
