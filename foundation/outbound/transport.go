package outbound

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"
)

// publicName always exists in the internet's DNS. A host that cannot resolve it depends on its proxy for all names.
const publicName = "a.root-servers.net."

// Transport is an http.RoundTripper that checks each request with a Guard. It uses the proxy of the environment.
type Transport struct {
	guard           Guard
	direct, proxied *http.Transport
}

// Transport returns a new Transport. tlsConfig may be nil; it must verify the server's name.
func (g Guard) Transport(tlsConfig *tls.Config) *Transport {
	direct := newTransport(tlsConfig)
	direct.DialContext = g.DialContext
	proxied := newTransport(tlsConfig)
	proxied.Proxy = g.Network.proxy
	proxied.DialContext = g.Network.dial // it connects only to the proxy, which the operator has named
	return &Transport{guard: g, direct: direct, proxied: proxied}
}

// ForwardingTransport returns a new Transport for the requests of other clients. It adds no Accept-Encoding header,
// and decompresses no response.
func (g Guard) ForwardingTransport() *Transport {
	t := g.Transport(nil)
	t.direct.DisableCompression = true
	t.proxied.DisableCompression = true
	return t
}

func newTransport(tlsConfig *tls.Config) *http.Transport {
	return &http.Transport{
		TLSClientConfig:        tlsConfig.Clone(),
		ForceAttemptHTTP2:      true,
		MaxIdleConns:           100,
		IdleConnTimeout:        90 * time.Second,
		TLSHandshakeTimeout:    10 * time.Second,
		MaxResponseHeaderBytes: 64 << 10,
	}
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(request *http.Request) (*http.Response, error) {
	transport, routed, err := t.route(request)
	if err != nil {
		if request.Body != nil {
			_ = request.Body.Close()
		}
		return nil, err
	}
	response, err := transport.RoundTrip(routed)
	if err == nil {
		response.Request = request
	}
	return response, err
}

// CloseIdleConnections closes the connections that no request uses.
func (t *Transport) CloseIdleConnections() {
	t.direct.CloseIdleConnections()
	t.proxied.CloseIdleConnections()
}

// route chooses a request's transport. The direct one checks addresses when it dials, but a proxy resolves names
// itself, so requests for the proxy are checked here.
func (t *Transport) route(request *http.Request) (*http.Transport, *http.Request, error) {
	g := t.guard.For(EndpointOf(request.URL))
	proxy, err := g.Network.proxy(request)
	if proxy == nil || err != nil {
		return t.direct, request, err
	}
	ctx := request.Context()
	host := request.URL.Hostname()
	secure := request.URL.Scheme == "https"
	addrs, err := g.resolve(ctx, host, false)
	if err != nil {
		if secure && !g.resolvesPublicNames(ctx) {
			return t.proxied, request, nil
		}
		return nil, nil, err
	}
	permitted, err := g.permitted(ctx, host, addrs)
	switch {
	case err != nil:
		return nil, nil, err
	case slices.ContainsFunc(permitted, func(addr netip.Addr) bool { return contains(g.Pools, addr) }):
		return t.direct, request, nil // a proxy may have no route to the cloud's own addresses
	case !secure:
		return t.proxied, pinned(request, permitted[0]), nil
	case len(permitted) < len(addrs):
		return nil, nil, denied(host) // the proxy could choose any of them
	}
	// The proxy gets the name, which its own rules may need. If the name has another address by then, the server
	// there has no certificate for it, and receives no request.
	return t.proxied, request, nil
}

// resolvesPublicNames reports whether this host has a resolver for the internet. It asks about a name that no tenant
// controls, so a tenant cannot skip the check by making a name fail.
func (g Guard) resolvesPublicNames(ctx context.Context) bool {
	_, err := g.Network.resolve(ctx, publicName)
	_, lookupFailed := errors.AsType[*net.DNSError](err)
	return !lookupFailed || ctx.Err() != nil
}

// pinned returns a plain HTTP request that asks a proxy for an address instead of a name. The Host header stays.
func pinned(request *http.Request, addr netip.Addr) *http.Request {
	target := net.JoinHostPort(addr.String(), cmp.Or(request.URL.Port(), "80"))
	clone := request.Clone(request.Context())
	clone.URL.Opaque = "//" + target + cmp.Or(request.URL.EscapedPath(), "/")
	return clone
}
