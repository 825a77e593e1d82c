package outbound

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func addrs(list string) []netip.Addr {
	var parsed []netip.Addr
	for text := range strings.FieldsSeq(list) {
		parsed = append(parsed, netip.MustParseAddr(text))
	}
	return parsed
}

// fakeNetwork resolves names from a table. Whatever address is dialed, it connects only to the test's own server.
type fakeNetwork struct {
	names  map[string]string
	server *httptest.Server

	mu     sync.Mutex
	dialed []string
}

func (f *fakeNetwork) resolve(_ context.Context, name string) ([]netip.Addr, error) {
	if list, ok := f.names[name]; ok {
		return addrs(list), nil
	}
	return nil, &net.DNSError{Name: name, Err: "no such host", IsNotFound: true}
}

func (f *fakeNetwork) dial(ctx context.Context, network, address string) (net.Conn, error) {
	f.mu.Lock()
	f.dialed = append(f.dialed, address)
	f.mu.Unlock()
	if f.server == nil {
		return nil, errors.New("connection refused")
	}
	return new(net.Dialer).DialContext(ctx, network, f.server.Listener.Addr().String())
}

func (f *fakeNetwork) guard(proxy *url.URL) Guard {
	return Guard{
		Pools:      []netip.Prefix{netip.MustParsePrefix("198.18.0.0/16")},
		Allowed:    []netip.Prefix{netip.MustParsePrefix("10.20.0.0/16")},
		Nodes:      func(context.Context) ([]netip.Addr, error) { return addrs("11.0.0.1 10.20.0.1"), nil },
		BaseDomain: "cloud.test",
		Network:    Network{Resolve: f.resolve, Dial: f.dial, Proxy: http.ProxyURL(proxy)},
	}
}

func get(t *testing.T, g Guard, tlsConfig *tls.Config, address string) (string, error) {
	transport := g.Transport(tlsConfig)
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
	require.NoError(t, err)
	response, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func TestPermits(t *testing.T) {
	g := new(fakeNetwork).guard(nil)
	nodes := addrs("11.0.0.1 198.18.0.1 10.20.0.1")
	for _, addr := range addrs(`127.0.0.1 0.0.0.0 0.1.2.3 10.0.0.1 172.16.0.1 192.168.1.1 169.254.1.1 100.64.0.1
		224.0.0.1 255.255.255.255 198.19.0.1 11.0.0.1 198.18.0.1 :: ::1 fe80::1 fd00::1 ff02::1 ::ffff:127.0.0.1
		::ffff:11.0.0.1 64:ff9b::a00:1 2002:a00:1:: 2600::1%eth0`) {
		assert.False(t, g.Permits(addr, nodes), addr)
	}
	for _, addr := range addrs("11.0.0.2 2600::1 198.18.0.2 10.20.3.4 10.20.0.1") {
		assert.True(t, g.Permits(addr, nodes), addr)
	}
	private := netip.MustParseAddr("10.30.0.1")
	assert.True(t, g.Allowing([]netip.Prefix{netip.MustParsePrefix("10.30.0.0/16")}).Permits(private, nil))
	assert.False(t, g.Permits(private, nil), "Allowing returns a copy")
}

func TestDialContext_DialsOnlyPermittedAddresses(t *testing.T) {
	network := &fakeNetwork{names: map[string]string{
		"private.test": "10.0.0.1 ::ffff:127.0.0.1",
		"node.test":    "11.0.0.1",
		"mixed.test":   "2600::1 10.0.0.1 11.0.0.2",
	}}
	g := network.guard(nil)
	for _, address := range []string{"private.test:443", "node.test:443", "10.0.0.1:80", "[::1]:80"} {
		_, err := g.DialContext(t.Context(), "tcp", address)
		require.ErrorIs(t, err, ErrDenied, address)
		assert.ErrorContains(t, err, "outbound.allowed_networks")
	}
	assert.NotContains(t, g.Check(t.Context(), "private.test").Error(), "10.0.0.1")
	assert.Empty(t, network.dialed)

	_, err := g.DialContext(t.Context(), "tcp", "mixed.test:443")
	require.ErrorContains(t, err, "connection refused")
	assert.Equal(t, []string{"11.0.0.2:443", "[2600::1]:443"}, network.dialed)

	g.Nodes = func(context.Context) ([]netip.Addr, error) { return nil, errors.New("no store") }
	assert.ErrorContains(t, g.Check(t.Context(), "11.0.0.2"), "no store")
	assert.NoError(t, g.Check(t.Context(), "10.20.0.5"), "an allowed range does not depend on the store")
}

func TestResolve_CloudNames(t *testing.T) {
	network := &fakeNetwork{names: map[string]string{"registry.test": "11.0.0.2", "lb.elb.cloud.test": "11.0.0.3"}}
	g := network.guard(nil)
	g.CloudDNS = func(_ context.Context, name, _ string) (string, []string, error) {
		if strings.HasPrefix(name, "internal-") {
			return "NOERROR", []string{"172.31.0.9"}, nil
		}
		return "NOERROR", []string{"198.18.0.7"}, nil
	}
	for name, want := range map[string]string{
		"lb.elb.cloud.test": "198.18.0.7",
		"only-hosted.test":  "198.18.0.7",
		"registry.test":     "11.0.0.2", // a hosted zone does not take over a name of the internet
	} {
		got, err := g.resolve(t.Context(), name, true)
		require.NoError(t, err)
		assert.Equal(t, addrs(want), got, name)
		assert.NoError(t, g.Check(t.Context(), name))
	}
	assert.ErrorIs(t, g.Check(t.Context(), "internal-lb.elb.cloud.test"), ErrDenied)
}

func TestTransport_ChecksRedirects(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if to := r.URL.Query().Get("to"); to != "" {
			http.Redirect(w, r, "http://"+to+"/", http.StatusFound)
			return
		}
		_, _ = io.WriteString(w, r.Host)
	}))
	defer server.Close()
	network := &fakeNetwork{server: server, names: map[string]string{
		"public.test": "11.0.0.2", "allowed.test": "10.20.0.5", "private.test": "10.0.0.1",
	}}
	body, err := get(t, network.guard(nil), nil, "http://public.test/?to=allowed.test")
	require.NoError(t, err)
	assert.Equal(t, "allowed.test", body)

	_, err = get(t, network.guard(nil), nil, "http://public.test/?to=private.test")
	require.ErrorIs(t, err, ErrDenied)
	assert.Equal(t, []string{"11.0.0.2:80", "10.20.0.5:80", "11.0.0.2:80"}, network.dialed)
}

// startProxy starts a proxy that reports each request's target. It tunnels every CONNECT to origin.
func startProxy(t *testing.T, origin *httptest.Server) (*httptest.Server, chan string) {
	targets := make(chan string, 10)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		targets <- r.RequestURI
		if r.Method != http.MethodConnect {
			return
		}
		upstream, err := net.Dial("tcp", origin.Listener.Addr().String())
		if !assert.NoError(t, err) {
			return
		}
		client, _, err := http.NewResponseController(w).Hijack()
		if !assert.NoError(t, err) {
			return
		}
		defer client.Close()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			_, _ = io.Copy(upstream, client)
			_ = upstream.Close()
		}()
		_, _ = io.Copy(client, upstream)
	}))
	t.Cleanup(proxy.Close)
	return proxy, targets
}

func TestTransport_BehindProxy(t *testing.T) {
	origin := httptest.NewTLSServer(http.NotFoundHandler()) // its certificate is for example.com
	defer origin.Close()
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AddCert(origin.Certificate())
	proxy, targets := startProxy(t, origin)
	network := &fakeNetwork{server: proxy, names: map[string]string{
		publicName: "11.0.0.9", "example.com": "11.0.0.2", "private.test": "10.0.0.1",
		"mixed.test": "11.0.0.2 10.0.0.1", "balancer.test": "198.18.0.7",
	}}
	g := network.guard(&url.URL{Scheme: "http", Host: "10.0.0.99:3128"})

	for _, address := range []string{"https://private.test", "http://10.0.0.1", "https://mixed.test"} {
		_, err := get(t, g, trust, address)
		assert.ErrorIs(t, err, ErrDenied, address)
	}
	_, err := get(t, g, trust, "https://unknown.test")
	assert.ErrorContains(t, err, "no such host")
	require.Empty(t, network.dialed)

	_, err = get(t, g, trust, "https://example.com")
	require.NoError(t, err)
	assert.Equal(t, "example.com:443", <-targets)

	_, err = get(t, g, trust, "http://mixed.test/a%20b?c=d")
	require.NoError(t, err)
	assert.Equal(t, "http://11.0.0.2:80/a%20b?c=d", <-targets, "the proxy cannot choose another address")

	_, err = get(t, g, trust, "http://balancer.test/")
	require.NoError(t, err)
	assert.Equal(t, "/", <-targets)
	assert.Equal(t, []string{"10.0.0.99:3128", "10.0.0.99:3128", "198.18.0.7:80"}, network.dialed)

	network.names = nil // a host without a resolver for the internet
	_, err = get(t, g, trust, "https://example.com")
	require.NoError(t, err)
	assert.Equal(t, "example.com:443", <-targets)
	_, err = get(t, g, trust, "http://example.com")
	assert.ErrorContains(t, err, "no such host")
}

func TestNodeAddresses_KeepsLastListWithoutStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var members []netip.Addr
		nodes := &nodeAddresses{list: func(context.Context) ([]netip.Addr, error) {
			if members == nil {
				return nil, errors.New("no store")
			}
			return members, nil
		}}
		_, err := nodes.get(t.Context())
		require.Error(t, err)

		for _, step := range []struct{ members, want string }{
			{"11.0.0.1", "11.0.0.1"}, {"", "11.0.0.1"}, {"11.0.0.2", "11.0.0.2"},
		} {
			members = addrs(step.members)
			got, err := nodes.get(t.Context())
			require.NoError(t, err)
			assert.Contains(t, got, netip.MustParseAddr(step.want))
			time.Sleep(nodesTTL + time.Second)
		}
	})
}

func TestForwardingTransport_AddsNoAcceptEncoding(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		assert.Empty(t, r.Header.Values("Accept-Encoding"))
	}))
	defer server.Close()
	network := &fakeNetwork{names: map[string]string{"backend.test": "10.20.3.4"}, server: server}
	client := &http.Client{Transport: network.guard(nil).ForwardingTransport()}
	defer client.CloseIdleConnections()
	response, err := client.Get("http://backend.test/")
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
}
