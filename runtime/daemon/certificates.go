package daemon

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/runtime/status"
)

// wireCertificates adds the loops that renew the certificates of hosts without a NATS server, and the metrics of the
// process's own certificate.
func (p *process) wireCertificates(endpoint rpc.Endpoint) error {
	if p.renewer != nil {
		p.addLoop("certificate.renew", func(ctx context.Context) error { return p.renewer.Run(ctx, endpoint) })
	}
	if p.member.state.Clustered() && p.member.server != nil {
		p.addLoop("certificate.renewals", func(ctx context.Context) error {
			return p.member.server.ServeRenewals(ctx, endpoint)
		})
	}

	meter := p.tel.Meter("runtime/daemon")
	remaining, remainingErr := meter.Int64ObservableGauge("spinifex.certificate.remaining", metric.WithUnit("s"),
		metric.WithDescription("Time until the certificate of this node or role expires"))
	overdue, overdueErr := meter.Int64ObservableGauge("spinifex.certificate.overdue",
		metric.WithDescription("1 if the certificate of this node or role should have been renewed"))
	if err := errors.Join(remainingErr, overdueErr); err != nil {
		return err
	}
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		var isOverdue int64
		if expires, ok := p.certificateExpiry(); ok {
			o.ObserveInt64(remaining, int64(time.Until(expires).Seconds()))
			if status.CertificateOverdue(expires) {
				isOverdue = 1
			}
		}
		o.ObserveInt64(overdue, isOverdue)
		return nil
	}, remaining, overdue)
	return err
}

// certificateExpiry returns when the certificate expires with which the process connects to nodes, if it has one.
func (p *process) certificateExpiry() (time.Time, bool) {
	switch {
	case p.renewer != nil:
		return p.renewer.Identity.Expires(), true
	case p.member.server != nil:
		return p.member.server.Identity().Expires(), true
	}
	return time.Time{}, false
}
