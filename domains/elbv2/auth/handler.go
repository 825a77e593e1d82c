package auth

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

const (
	// providerTimeout bounds all requests to an identity provider for one request of a client.
	providerTimeout = 10 * time.Second
	// maxProviderConnections bounds what clients can make an appliance open to one provider.
	maxProviderConnections = 64
	// clockSkew is how far a provider's clock may be ahead.
	clockSkew = time.Minute
	// statusProviderError is AWS's status for an error that the identity provider returned.
	statusProviderError = 561
)

// Handler decides on requests for HAProxy. It is safe for concurrent use.
type Handler struct {
	log       *slog.Logger
	now       func() time.Time
	settings  atomic.Pointer[settings]
	refreshes *providerCache[*session]
	keySets   *providerCache[*keySet]
}

// settings is what a Handler derives from its configuration. It does not change.
type settings struct {
	rules      map[string]*dataplane.Pipeline // by ID
	shared     *dataplane.Authentication
	cipher     cookieCipher
	signingKey *ecdsa.PrivateKey
	client     *http.Client
}

// NewHandler returns a Handler that admits nothing until it is configured.
func NewHandler(log *slog.Logger) *Handler {
	h := &Handler{log: log, now: time.Now, refreshes: newProviderCache[*session](), keySets: newProviderCache[*keySet]()}
	h.settings.Store(&settings{})
	return h
}

// Configure makes the handler serve the rules of the configurations, which may be nil. Later ones take precedence.
// After an error the handler is unchanged. Calls must not overlap.
func (h *Handler) Configure(configs ...*dataplane.Config) error {
	next := &settings{rules: map[string]*dataplane.Pipeline{}}
	for _, c := range configs {
		if c == nil || c.Authentication == nil {
			continue
		}
		next.shared = c.Authentication
		for _, l := range c.Listeners {
			for _, rule := range l.Rules {
				if p := rule.Pipeline; p != nil && (p.OIDC != nil || p.JWT != nil) {
					next.rules[rule.ID] = p
				}
			}
		}
	}
	if next.shared != nil {
		if err := next.loadKeys(h.settings.Load()); err != nil {
			return fmt.Errorf("configure authentication: %w", err)
		}
	}
	h.settings.Store(next)
	return nil
}

func (s *settings) loadKeys(previous *settings) (err error) {
	s.cipher = s.shared.CookieKeys
	if len(s.cipher) == 0 {
		return errors.New("no cookie key")
	}
	if s.signingKey, err = ecdsa.ParseRawPrivateKey(elliptic.P256(), s.shared.SigningKey); err != nil {
		return err
	}
	if previous.shared != nil && previous.shared.Roots == s.shared.Roots {
		s.client = previous.client
	} else {
		s.client = newClient(s.shared.Roots)
	}
	return nil
}

// newClient returns a client that follows no redirect, which would take a secret to an address that nobody configured.
func newClient(roots string) *http.Client {
	config := &tls.Config{}
	if roots != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(roots))
	}
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       providerTimeout,
		Transport: &http.Transport{
			TLSClientConfig:        config,
			TLSHandshakeTimeout:    providerTimeout,
			MaxConnsPerHost:        maxProviderConnections,
			IdleConnTimeout:        30 * time.Second,
			MaxResponseHeaderBytes: maxProviderResponse,
		},
	}
}

// request is one request of a client.
type request struct {
	*settings
	handler *Handler
	in      *http.Request
	// out are the headers of the response to HAProxy.
	out       http.Header
	host, uri string
	now       time.Time
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, in *http.Request) {
	// A refresh must finish even if its client leaves: the provider may already have replaced the refresh token.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(in.Context()), providerTimeout)
	defer cancel()
	r := &request{
		settings: h.settings.Load(), handler: h, in: in, out: w.Header(), now: h.now(),
		host: in.Header.Get(dataplane.AuthHostHeader), uri: in.Header.Get(dataplane.AuthURIHeader),
	}
	id := in.Header.Get(dataplane.AuthRuleHeader)
	status, err := r.decide(ctx, id)
	if err != nil {
		h.log.Warn("cannot authenticate a request", "rule", id, "status", status, "error", err)
	}
	w.WriteHeader(status)
}

// decide returns the status for HAProxy. An error is for the log, and has no secret or token.
func (r *request) decide(ctx context.Context, id string) (status int, err error) {
	switch rule := r.rules[id]; {
	case id == dataplane.AuthCallback:
		return r.finishLogin(ctx)
	case rule == nil:
		return http.StatusInternalServerError, errors.New("the rule has been changed or deleted")
	case rule.JWT != nil:
		return r.checkBearer(ctx, rule.JWT)
	default:
		r.out.Set(dataplane.AuthSessionHeader, rule.OIDC.Cookie)
		return r.checkSession(ctx, id, rule.OIDC)
	}
}
