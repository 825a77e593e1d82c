package health

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// Measure registers the gauges of the latest results. A scrape runs no check.
func (m *Monitor) Measure(meter metric.Meter) error {
	problems, err1 := meter.Int64ObservableGauge("spinifex.health.problems",
		metric.WithDescription("Resources that do not work as requested"))
	failed, err2 := meter.Int64ObservableGauge("spinifex.health.check_failed",
		metric.WithDescription("1 while a health check cannot inspect all of its resources"))
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		for _, result := range *m.latest.Load() {
			check := attribute.String("check", result.Check)
			for _, severity := range severities() {
				labels := metric.WithAttributes(check, attribute.String("severity", string(severity)))
				o.ObserveInt64(problems, int64(result.Counts[severity]), labels)
			}
			var value int64
			if result.Error != "" {
				value = 1
			}
			o.ObserveInt64(failed, value, metric.WithAttributes(check))
		}
		return nil
	}, problems, failed)
	return err
}
