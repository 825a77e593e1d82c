package node

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// MeasureDamage registers the gauge of this node's damaged copies of streams.
func (n *NATSServer) MeasureDamage(meter metric.Meter) error {
	observe := func(_ context.Context, o metric.Int64Observer) error {
		counts := map[storecheck.State]int64{
			storecheck.Damaged: 0, storecheck.Rebuilding: 0, storecheck.Repaired: 0, storecheck.Unverified: 0,
		}
		for _, report := range n.Damage() {
			counts[report.State]++
		}
		for state, count := range counts {
			o.Observe(count, metric.WithAttributes(attribute.String("state", string(state))))
		}
		return nil
	}
	_, err := meter.Int64ObservableGauge("spinifex.store.damaged_copies",
		metric.WithDescription("Copies of streams on this node that are or were damaged"),
		metric.WithInt64Callback(observe))
	return err
}

// MeasureDisk registers the gauges of the store's disk. rejecting reports whether new data is being rejected.
func (n *NATSServer) MeasureDisk(meter metric.Meter, rejecting func() bool) error {
	used, err := meter.Float64ObservableGauge("spinifex.store.disk.used",
		metric.WithDescription("Used fraction of the store's disk, including the reserve"))
	if err != nil {
		return err
	}
	free, err := meter.Int64ObservableGauge("spinifex.store.disk.free", metric.WithUnit("By"),
		metric.WithDescription("Free space on the store's disk, excluding the reserve"))
	if err != nil {
		return err
	}
	refuses, err := meter.Int64ObservableGauge("spinifex.store.disk.refuses",
		metric.WithDescription("1 while new data is rejected for lack of space"))
	if err != nil {
		return err
	}
	latency, err := meter.Float64ObservableGauge("spinifex.store.disk.sync", metric.WithUnit("s"),
		metric.WithDescription("Duration of a synced write to the store's disk, or 0 if it is not measured"))
	if err != nil {
		return err
	}
	observe := func(_ context.Context, o metric.Observer) error {
		disk := n.Disk()
		o.ObserveFloat64(latency, disk.SyncSeconds)
		o.ObserveFloat64(used, disk.Used())
		o.ObserveInt64(free, disk.Free)
		if rejecting() {
			o.ObserveInt64(refuses, 1)
		} else {
			o.ObserveInt64(refuses, 0)
		}
		return nil
	}
	_, err = meter.RegisterCallback(observe, used, free, refuses, latency)
	return err
}
