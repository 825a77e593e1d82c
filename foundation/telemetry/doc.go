// Package telemetry provides structured logs, OpenTelemetry metrics with a
// Prometheus endpoint, traces to a collector where one is configured, and the health and readiness endpoints.
//
// Nothing here is global: a Telemetry has its own meter provider, and loggers are passed
// as arguments. LeaseRecorder turns the events of kvsync into metrics, spans and debug lines;
// LoopRecorder does so for reconcile loops and supervised restarts.
//
// Metric names are those of the instruments with dots as underscores, units and _total appended, as
// the Prometheus exporter of OpenTelemetry forms them: spinifex.lease.losses is
// spinifex_lease_losses_total.
package telemetry
