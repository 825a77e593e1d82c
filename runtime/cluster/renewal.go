package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/pki"
)

const (
	// renewTimeout bounds one attempt to renew a role's certificate.
	renewTimeout = 10 * time.Second
	// The pause after a failed attempt doubles from minRenewPause to maxRenewPause. The latter is also how often the
	// certificate is checked.
	minRenewPause = time.Second
	maxRenewPause = time.Hour
)

// RenewCall renews the certificate of a role on a host without a NATS server.
var RenewCall = rpc.Method[pki.Renewal, []byte]{
	Subject:  "spinifex.certificates.renew",
	Route:    rpc.FromNode,
	From:     []rpc.Role{rpc.Gateway, rpc.DNS, rpc.VPCD, rpc.Agent},
	Request:  rpc.JSON[pki.Renewal]{},
	Response: rpc.Envelope[[]byte]{Field: "certificate"},
	Timeout:  renewTimeout,
}

// ServeRenewals renews the certificates of roles on other hosts until ctx ends.
func (s *Server) ServeRenewals(ctx context.Context, at rpc.Endpoint) error {
	return RenewCall.Serve(ctx, at, func(ctx context.Context, host string, renewal pki.Renewal) ([]byte, error) {
		certificate, name, err := s.renewRole(ctx, host, renewal)
		if err != nil {
			s.log.Warn("cannot renew a role's certificate", "host", host, "error", err)
			return nil, err
		}
		s.log.Info("renewed a role's certificate", "host", host, "role", name.Use)
		return certificate, nil
	})
}

func (s *Server) renewRole(ctx context.Context, host string, renewal pki.Renewal) ([]byte, pki.Name, error) {
	state, membership := s.now()
	authorities, err := membership.Authorities(ctx, s.local, state.Node)
	if err != nil {
		return nil, pki.Name{}, err
	}
	var trusted []*pki.CA
	for _, authority := range authorities.Trusted {
		ca, err := authority.parse()
		if err != nil {
			return nil, pki.Name{}, err
		}
		trusted = append(trusted, ca)
	}
	revoked, err := membership.revocations(ctx)
	if err != nil {
		return nil, pki.Name{}, err
	}
	return pki.Rotating(func() []*pki.CA { return trusted }).RenewRole(renewal, host, revoked, time.Now())
}

// RoleCertificateStatus describes the certificate with which a process connects to the nodes.
type RoleCertificateStatus struct {
	Expires time.Time `json:"expires"`
	// Error is why the last attempt to renew it failed.
	Error string `json:"error,omitempty"`
}

// Renewer keeps the certificate of a role on a host without a NATS server valid.
type Renewer struct {
	Identity *pki.Identity

	failure atomic.Pointer[string]
}

// Status returns the certificate's expiry and the last failure.
func (r *Renewer) Status() RoleCertificateStatus {
	status := RoleCertificateStatus{Expires: r.Identity.Expires()}
	if failure := r.failure.Load(); failure != nil {
		status.Error = *failure
	}
	return status
}

// Run renews the certificate whenever it is due, until ctx ends.
func (r *Renewer) Run(ctx context.Context, from rpc.Endpoint) error {
	backoff := minRenewPause
	for {
		err := r.renewIfDue(ctx, from)
		pause := maxRenewPause
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err == nil:
			r.failure.Store(nil)
			backoff = minRenewPause
		default:
			r.failure.Store(new(err.Error()))
			pause = backoff
			backoff = min(2*backoff, maxRenewPause)
			from.Log.Warn("cannot renew the certificate yet", "expires", r.Identity.Expires(),
				"retry_ms", pause.Milliseconds(), "error", err)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
		}
	}
}

func (r *Renewer) renewIfDue(ctx context.Context, from rpc.Endpoint) error {
	if err := r.Identity.Reload(); err != nil { // an operator may have issued a new certificate
		return err
	}
	if time.Now().Before(r.Identity.Due()) {
		return nil
	}
	renewal, err := r.Identity.Renewal()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	certificate, err := RenewCall.Call(ctx, from, renewal)
	if errors.Is(err, messaging.ErrNoResponders) || errors.Is(err, context.DeadlineExceeded) {
		// The NATS server of an earlier release drops the request, for lack of a permission.
		return fmt.Errorf("no node responds; they may be down or run a release that cannot renew certificates: %w", err)
	}
	if err != nil {
		return err
	}
	if err := r.Identity.Install(certificate); err != nil {
		return err
	}
	from.Log.Info("certificate renewed", "expires", r.Identity.Expires())
	return nil
}
