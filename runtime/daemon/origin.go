package daemon

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/outbound"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/origin"
)

func (p *process) origin() origin.Cloud { return origin.Cloud{Conn: p.conn, Open: p.bucket} }

// loadOrigin creates the gate of kept behaviors. A daemon first records which release the cloud came from, and must do
// so before it enables a format or starts a service.
func (p *process) loadOrigin(ctx context.Context) error {
	if !p.runs(node.RoleDaemon) && !p.runs(node.RoleAWSGW) && !p.runs(node.RoleAgent) {
		return nil
	}
	p.compat = compat.NewGate(nil)
	if !p.runs(node.RoleDaemon) {
		ctx, cancel := context.WithTimeout(ctx, jetStreamTimeout)
		defer cancel()
		_ = p.compat.Load(ctx, p.bucket(origin.Bucket)) // roles also start while no daemon runs; the loop catches up
		return nil
	}
	endpoints := func(ctx context.Context) ([]compat.Endpoint, error) {
		guard := outbound.New(p.cfg, cluster.MemberAddresses(p.bucket(messaging.NodesBucket)), nil)
		return p.origin().Endpoints(ctx, p.cfg, guard, p.log)
	}
	return p.retryAnyError(ctx, "cannot record the cloud's previous release yet", func(ctx context.Context) error {
		if err := p.origin().Settle(ctx, endpoints); err != nil {
			return err
		}
		return p.compat.Load(ctx, p.bucket(origin.Bucket))
	})
}

func (p *process) followOrigin(ctx context.Context) error {
	return p.compat.Run(ctx, p.bucket(origin.Bucket))
}

// mayKeep is Gate.Keeps for a decision that is made once, at the start. A role without a daemon can start before the
// previous release is recorded, and then assumes that the behavior is kept.
func (p *process) mayKeep(ctx context.Context, behavior compat.Behavior) bool {
	if p.runs(node.RoleDaemon) {
		return p.compat.Keeps(behavior)
	}
	ctx, cancel := context.WithTimeout(ctx, jetStreamTimeout)
	defer cancel()
	record, err := compat.Read(ctx, p.bucket(origin.Bucket))
	return err != nil || record == nil || record.Keeps(behavior)
}
