package vpclink

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

const (
	// endpointsTTL is how long a gateway may miss a change of an integration's addresses.
	endpointsTTL   = 2 * time.Second
	resolveTimeout = 5 * time.Second
	maxCached      = 10_000
	// maxAttempts bounds the addresses that one request tries.
	maxAttempts = 3
	// idleTimeout is below the 60 seconds after which load balancers close idle connections.
	idleTimeout = 30 * time.Second
)

// Target is what a private integration names.
type Target struct {
	Account string `json:"account"`
	Link    string `json:"link"`
	// URI is the ARN of a listener or of a Cloud Map service.
	URI string `json:"uri"`
}

// Endpoints are the current addresses of a Target.
type Endpoints struct {
	// Relay is the node of the daemon that has responded.
	Relay     string           `json:"relay"`
	Addresses []netip.AddrPort `json:"addresses,omitzero"`
	// Problem says why there are no addresses.
	Problem Problem `json:"problem,omitzero"`
}

// ErrNoEndpoints wraps the Problem of a target that has no addresses.
var ErrNoEndpoints = errors.New("vpclink: no endpoints")

// Options are the dependencies of a Transport.
type Options struct {
	Resolve func(ctx context.Context, target Target) (Endpoints, error)
	// Dial connects through the daemon of a node.
	Dial func(ctx context.Context, relay string, to Destination) (net.Conn, error)
	// Roots returns the authorities that servers' certificates may have.
	Roots func() (*x509.CertPool, error)
	Log   *slog.Logger
}

// Transport sends a gateway's requests through VPC links. It is safe for concurrent use.
type Transport struct {
	opts      Options
	pool      *http.Transport
	resolving singleflight.Group

	mu     sync.Mutex
	cached map[Target]cachedEndpoints
}

type cachedEndpoints struct {
	Endpoints
	expires time.Time
}

// route is the context value from which the pool learns how to open a request's connection.
type route struct {
	relay      string
	to         Destination
	serverName string
}

type routeKey struct{}

// poolHost names the connections of a route in the pool. Accounts and links share none, even for equal addresses.
func (r route) poolHost() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %s %q", r.to.Account, r.to.Link, r.to.Address, r.serverName))
	return fmt.Sprintf("%x.invalid", sum[:24])
}

// connectError is a failure before any byte of the request was sent.
type connectError struct{ error }

// Unwrap returns the cause.
func (e connectError) Unwrap() error { return e.error }

// NewTransport returns a Transport.
func NewTransport(opts Options) *Transport {
	t := &Transport{opts: opts, cached: map[Target]cachedEndpoints{}}
	t.pool = &http.Transport{
		DialContext:            t.dial,
		DisableCompression:     true,
		MaxIdleConns:           maxAccountConnections / 2,
		MaxIdleConnsPerHost:    32,
		IdleConnTimeout:        idleTimeout,
		MaxResponseHeaderBytes: 64 << 10,
	}
	return t
}

// RoundTrip sends a request to a random address of a target, with TLS if serverName is set. The request's URL supplies
// only the path and the query, and its body must have GetBody.
func (t *Transport) RoundTrip(request *http.Request, target Target, serverName string) (*http.Response, error) {
	endpoints, err := t.endpoints(request.Context(), target)
	if err != nil {
		return nil, err
	}
	if len(endpoints.Addresses) == 0 {
		return nil, fmt.Errorf("%w: %w", ErrNoEndpoints, endpoints.Problem)
	}
	order := rand.Perm(len(endpoints.Addresses))
	var response *http.Response
	for _, i := range order[:min(len(order), maxAttempts)] {
		to := Destination{Account: target.Account, Link: target.Link, Address: endpoints.Addresses[i]}
		response, err = t.send(request, route{relay: endpoints.Relay, to: to, serverName: serverName})
		if _, unsent := errors.AsType[connectError](err); !unsent {
			break
		}
	}
	return response, err
}

func (t *Transport) send(request *http.Request, r route) (_ *http.Response, err error) {
	request = request.Clone(context.WithValue(request.Context(), routeKey{}, r))
	request.URL.Scheme = "http" // dial adds TLS
	request.URL.Host = r.poolHost()
	if request.GetBody != nil {
		if request.Body, err = request.GetBody(); err != nil {
			return nil, err
		}
	}
	return t.pool.RoundTrip(request)
}

func (t *Transport) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	r := ctx.Value(routeKey{}).(route)
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	conn, err := t.opts.Dial(ctx, r.relay, r.to)
	if err == nil && r.serverName != "" {
		conn, err = t.handshake(ctx, conn, r.serverName)
	}
	if err == nil {
		return conn, nil
	}
	if _, visible := errors.AsType[Problem](err); !visible {
		t.opts.Log.Warn("cannot connect through a VPC link", "account", r.to.Account, "link", r.to.Link, "error", err)
	}
	return nil, connectError{err}
}

func (t *Transport) handshake(ctx context.Context, conn net.Conn, serverName string) (net.Conn, error) {
	roots, err := t.opts.Roots()
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	secure := tls.Client(conn, &tls.Config{ServerName: serverName, RootCAs: roots})
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, Problem(fmt.Sprintf("The TLS handshake with the integration failed: %.300s", err))
	}
	return secure, nil
}

// endpoints returns the addresses of a target. While no daemon can resolve it, the last ones stay in use.
func (t *Transport) endpoints(ctx context.Context, target Target) (Endpoints, error) {
	t.mu.Lock()
	last, known := t.cached[target]
	t.mu.Unlock()
	if known && time.Now().Before(last.expires) {
		return last.Endpoints, nil
	}
	resolved := t.resolving.DoChan(fmt.Sprintf("%q", target), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resolveTimeout)
		defer cancel()
		fresh, err := t.opts.Resolve(ctx, target)
		if err != nil {
			t.opts.Log.Warn("cannot resolve a private integration", "uri", target.URI, "error", err)
			if !known {
				return Endpoints{}, err
			}
			fresh = last.Endpoints
		}
		t.remember(target, fresh)
		return fresh, nil
	})
	select {
	case <-ctx.Done():
		return Endpoints{}, context.Cause(ctx)
	case result := <-resolved:
		return result.Val.(Endpoints), result.Err
	}
}

func (t *Transport) remember(target Target, endpoints Endpoints) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.cached) >= maxCached {
		clear(t.cached)
	}
	t.cached[target] = cachedEndpoints{Endpoints: endpoints, expires: time.Now().Add(endpointsTTL)}
}
