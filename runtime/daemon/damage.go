package daemon

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// verifyStore keeps the embedded NATS server from opening a damaged store.
func (p *process) verifyStore(ctx context.Context) error {
	if p.cfg.NATS.URL != "" || !p.runs(node.RoleNATS) {
		return nil
	}
	return node.PrepareStore(ctx, node.NATSOptions{Data: p.data, Log: p.log, Cluster: p.clusterOptions()})
}

// measureDamage registers the gauge of this node's damaged copies of streams.
func (p *process) measureDamage() error {
	observe := func(_ context.Context, o metric.Int64Observer) error {
		counts := map[storecheck.State]int64{
			storecheck.Damaged: 0, storecheck.Rebuilding: 0, storecheck.Repaired: 0, storecheck.Unverified: 0,
		}
		for _, r := range p.embedded.Damage() {
			counts[r.State]++
		}
		for state, count := range counts {
			o.Observe(count, metric.WithAttributes(attribute.String("state", string(state))))
		}
		return nil
	}
	_, err := p.tel.Meter("runtime/daemon").Int64ObservableGauge("spinifex.store.damaged_copies",
		metric.WithDescription("Copies of streams on this node that are or were damaged"),
		metric.WithInt64Callback(observe))
	return err
}
