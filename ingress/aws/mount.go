package awsingress

import (
	"bufio"
	"context"
	"crypto/subtle"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
)

// mountOf returns the mount that a request is for, or nil.
func (p *Pipeline) mountOf(r *http.Request) *hosted.Mount {
	for i := range p.opts.Mounts {
		m := &p.opts.Mounts[i]
		if !strings.HasPrefix(r.URL.Path, m.Prefix) {
			continue
		}
		scope, signed := sigv4.ScopeOf(r)
		if signed && scope.Service != m.Service || signedV2(r) {
			continue
		}
		if _, s3 := p.s3Host(r.Host); !s3 || m.OwnsHost != nil && m.OwnsHost(r.Host) {
			return m
		}
	}
	return nil
}

func (p *Pipeline) serveMount(ctx context.Context, x *exchange, m *hosted.Mount) {
	x.service, x.op = &service{name: m.Service}, &aws.Operation{Service: m.Service}
	x.streamed = newRequestBody(x)
	r := x.r.WithContext(ctx)
	r.Body = io.NopCloser(x.streamed)
	x.w.Header().Set("X-Amzn-Requestid", x.id)
	m.Serve(mountWriter{x.w}, r, gate{p, x})
	if x.w.status >= http.StatusBadRequest && !expectsContinue(x.r) {
		x.leave()
		x.streamed.abandon(x, p.opts.ContinueTimeout)
	}
}

// mountWriter has the optional methods that libraries look for.
type mountWriter struct{ *answerWriter }

// Flush implements http.Flusher. A broken connection fails the next Write.
func (w mountWriter) Flush() {
	w.extendDeadline()
	_ = http.NewResponseController(w.ResponseWriter).Flush()
}

// Hijack implements http.Hijacker.
func (w mountWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	w.status = http.StatusSwitchingProtocols
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

// gate is the hosted.Gate of an exchange.
type gate struct {
	p *Pipeline
	x *exchange
}

// Signed implements hosted.Gate.
func (g gate) Signed(ctx context.Context, body []byte) (*aws.Call, error) {
	scope, _ := sigv4.ScopeOf(g.x.r)
	return g.authenticate(ctx, scope.AccessKeyID, func() (*sigv4.Identity, error) {
		verified, err := g.p.opts.Verifier.Verify(ctx, g.x.r, body)
		if err != nil {
			return nil, err
		}
		return &verified.Identity, nil
	})
}

// Secret implements hosted.Gate.
func (g gate) Secret(ctx context.Context, key hosted.Key, secret string) (*aws.Call, error) {
	return g.byKey(ctx, key, func(stored string) bool { return sameSecret(stored, secret) })
}

// Resume implements hosted.Gate.
func (g gate) Resume(ctx context.Context, key hosted.Key) (*aws.Call, error) {
	return g.byKey(ctx, key, func(string) bool { return true })
}

func sameSecret(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

func (g gate) byKey(ctx context.Context, key hosted.Key, proven func(secret string) bool) (*aws.Call, error) {
	return g.authenticate(ctx, key.ID, func() (*sigv4.Identity, error) {
		found, err := g.p.opts.Lookup(ctx, key.ID, key.SessionToken)
		switch {
		case errors.Is(err, sigv4.ErrExpiredToken):
			return nil, aws.Errorf("ExpiredToken", "The security token included in the request is expired")
		case err != nil && !errors.Is(err, sigv4.ErrUnknownKey):
			return nil, aws.Unavailable("The access keys are temporarily unavailable; try again.").WithCause(err)
		case err != nil || !sameSecret(found.SessionToken, key.SessionToken) || !proven(found.Secret):
			return nil, aws.Errorf("InvalidClientTokenId", "The security token included in the request is invalid.")
		}
		return &found.Identity, nil
	})
}

func (g gate) authenticate(ctx context.Context, id string, verify func() (*sigv4.Identity, error)) (*aws.Call, error) {
	p, x := g.p, g.x
	x.scope.AccessKeyID = strings.Clone(bounded(id)) // the lockout keeps it
	if err := p.lockedOut(x); err != nil {
		return nil, g.refuse(err, http.StatusForbidden)
	}
	who, err := verify()
	if err != nil {
		if locked := p.noteFailure(ctx, x, err); locked != nil {
			return nil, g.refuse(locked, http.StatusForbidden)
		}
		return nil, g.refuse(err, http.StatusUnauthorized)
	}
	p.lockout.succeeded(x.client(), id, x.received)
	if err := p.enter(ctx, x); err != nil {
		return nil, g.refuse(err, http.StatusForbidden)
	}
	x.session, x.call = who.Session, p.newCall(x, *who)
	if err := p.limit(ctx, x); err != nil {
		return nil, g.refuse(err, http.StatusTooManyRequests)
	}
	return x.call, g.Hold(x.call.Account)
}

// refuse notes an error for the log and gives it a status, unless it is the cloud's own fault.
func (g gate) refuse(err error, status int) error {
	if err == nil {
		return nil
	}
	told := *clientError(err)
	if told.Status < http.StatusInternalServerError {
		told.Status = status
	}
	g.x.code, g.x.cause = told.Code, told.Unwrap()
	return &told
}

// Hold implements hosted.Gate.
func (g gate) Hold(account string) error { return g.holdShare(account, account) }

// holdShare admits a request for an account's resource. Links, tickets and public endpoints have no access key that
// would stop working with the account, so the account's state is checked here.
func (g gate) holdShare(account, share string) error {
	if g.p.opts.Suspended != nil && g.p.opts.Suspended(account) {
		return g.refuse(aws.Errorf("AccessDeniedException", "Forbidden"), http.StatusForbidden)
	}
	return g.refuse(g.p.hold(g.x, share), http.StatusTooManyRequests)
}

// Permit implements hosted.Gate.
func (g gate) Permit(ctx context.Context, need aws.Permission, on aws.ResourcePolicy) error {
	if g.x.call == nil {
		return g.refuse(aws.Errorf("MissingAuthenticationToken", "Missing Authentication Token"), http.StatusUnauthorized)
	}
	return g.refuse(g.p.permit(g.x)(ctx, need, on), http.StatusForbidden)
}

// Name implements hosted.Gate.
func (g gate) Name(action string) { g.x.op.Name = action }

// Audit implements hosted.Gate.
func (g gate) Audit(ctx context.Context, done hosted.Event, failed error) {
	if g.p.opts.Audit == nil || g.x.call == nil || done.Data && !g.p.opts.AuditData {
		return
	}
	e := g.x.event(failed)
	e.Action, e.Resources, e.ReadOnly = done.Action, done.Resources, done.ReadOnly
	if g.x.audited { // the log drops an id that it has
		e.ID = newRequestID()
	}
	g.x.audited = true
	e.Data = done.Data
	g.p.keepShared(ctx, g.x, e, e.Resources)
}
