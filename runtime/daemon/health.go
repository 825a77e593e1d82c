package daemon

import (
	"context"

	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/runtime/health"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// wireHealth adds the loops that run a daemon's health checks for the metrics and the doctor.
func (p *process) wireHealth(checks []domainapi.HealthCheck) error {
	if !p.runs(node.RoleDaemon) {
		return nil
	}
	monitor := health.NewMonitor(checks)
	answer := func(ctx context.Context) error { return operator.AnswerHealth(ctx, p.conn, p.name, monitor) }
	p.domains.loops = append(p.domains.loops,
		domainapi.Loop{Name: "health.monitor", Run: monitor.Run},
		domainapi.Loop{Name: "health.answers", Run: answer},
	)
	meter := p.tel.Meter("runtime/health")
	_, err := meter.Int64ObservableGauge("spinifex.cluster.nodes_down",
		metric.WithDescription("Members of the cluster that do not answer"),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			o.Observe(p.disks.nodesDown.Load())
			return nil
		}))
	if err != nil {
		return err
	}
	return monitor.Measure(meter)
}
