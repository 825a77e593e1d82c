package telemetry

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// MarkerRecorder records the work of the loop that retires delete markers, by bucket:
//
//	spinifex.bucket.messages         gauge    live keys and delete markers
//	spinifex.bucket.markers_retired  counter  markers replaced by ones that expire
//	spinifex.bucket.values_moved     counter  live keys rewritten for that
type MarkerRecorder struct {
	messages metric.Int64Gauge
	retired  metric.Int64Counter
	moved    metric.Int64Counter
}

// NewMarkerRecorder creates the instruments on meter.
func NewMarkerRecorder(meter metric.Meter) (*MarkerRecorder, error) {
	m := maker{meter: meter}
	r := &MarkerRecorder{
		messages: m.gauge("spinifex.bucket.messages", "Live keys and delete markers of a bucket"),
		retired:  m.counter("spinifex.bucket.markers_retired", "Delete markers replaced by ones that expire"),
		moved:    m.counter("spinifex.bucket.values_moved", "Live keys rewritten in order to retire markers"),
	}
	return r, m.err
}

// Size records the number of messages in a bucket.
func (r *MarkerRecorder) Size(bucket string, messages uint64) {
	r.messages.Record(context.Background(), int64(messages), metric.WithAttributes(attribute.String("bucket", bucket)))
}

// Retired counts one batch of a walk.
func (r *MarkerRecorder) Retired(bucket string, markers, values int) {
	attrs := metric.WithAttributes(attribute.String("bucket", bucket))
	r.retired.Add(context.Background(), int64(markers), attrs)
	r.moved.Add(context.Background(), int64(values), attrs)
}
