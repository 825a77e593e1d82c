package ekslab

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// Resolve returns the addresses of a name from the first of the cloud's DNS servers that has any.
func (l *Lab) Resolve(host string) (addresses []string) {
	client, question := dns.Client{Timeout: time.Second}, new(dns.Msg).SetQuestion(dns.Fqdn(host), dns.TypeA)
	for _, n := range rand.Perm(len(l.Nodes)) {
		if reply, _, err := client.Exchange(question, l.Nodes[n].DNS); err == nil && len(reply.Answer) > 0 {
			for _, rr := range reply.Answer {
				if a, ok := rr.(*dns.A); ok {
					addresses = append(addresses, a.A.String())
				}
			}
			break
		}
	}
	return addresses
}

// Dial connects to a name of the cloud at whichever of its public addresses answers first. With several hosts it tries
// from each, since the lab has no router that learns where an address is.
func (l *Lab) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	addresses := l.Resolve(host)
	if last, known := l.resolved.Load(host); known && len(addresses) == 0 { // as a resolver does while servers are down
		addresses = last.([]string)
	}
	l.resolved.Store(host, addresses)
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conns, faults := make(chan net.Conn), make(chan error, len(addresses)*len(l.Hosts))
	for _, a := range addresses {
		for _, h := range l.Hosts {
			dial := h.Dial
			if len(l.Hosts) == 1 {
				dial = func(network, address string) (net.Conn, error) {
					return new(net.Dialer).DialContext(ctx, network, address)
				}
			}
			go func() {
				conn, err := dial(network, net.JoinHostPort(a, port))
				if err == nil {
					select {
					case conns <- conn:
					case <-ctx.Done():
						_, err = conn.Close(), ctx.Err()
					}
				}
				faults <- err
			}()
		}
	}
	err := fmt.Errorf("the cloud has no address for %s", host)
	for range cap(faults) {
		select {
		case conn := <-conns:
			return conn, nil
		case err = <-faults:
		}
	}
	return nil, err
}

// Get returns the body of a URL of the cloud, over a new connection. Any status but 200 is an error.
func (l *Lab) Get(url string) (string, error) {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: l.Dial, DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

// startProxy serves CONNECT to the cloud's names, and returns its URL.
func (l *Lab) startProxy(t testing.TB) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		far, err := l.Dial(r.Context(), "tcp", r.Host)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		defer far.Close()
		near, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		_, _ = io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			_, _ = io.Copy(near, far)
			_ = near.Close()
		}()
		_, _ = io.Copy(far, near)
	}))
	t.Cleanup(server.Close)
	return server.URL
}
