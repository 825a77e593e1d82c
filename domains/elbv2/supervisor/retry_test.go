package supervisor

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// retryLab is HAProxy with one group of targets that count as healthy, whether they listen or not.
type retryLab struct {
	t       *testing.T
	proxy   *haproxy
	config  *dataplane.Config
	targets []dataplane.Target
	held    chan struct{}
}

func newRetryLab(t *testing.T, group dataplane.Group, targets int) *retryLab {
	dir, err := os.MkdirTemp("/tmp", "elb") // a socket's path must be short
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	ports := testkit.FreePorts(t, targets+1)
	group.ID, group.IdleTimeout = "g", 60
	forward := dataplane.Action{Forward: []dataplane.Share{{Group: "g"}}}
	l := &retryLab{t: t, held: make(chan struct{}, 1)}
	l.proxy = &haproxy{
		dir: dir, log: slog.New(slog.DiscardHandler), earlier: map[string]int64{},
		output: func(r io.Reader) { _, _ = io.Copy(io.Discard, r) },
	}
	l.config = &dataplane.Config{
		Addresses: []netip.Addr{netip.MustParseAddr("127.0.0.2")},
		Groups:    []dataplane.Group{group},
		Listeners: []dataplane.Listener{{
			ID: "l", Port: int32(ports[0]), Protocol: dataplane.HTTP, IdleTimeout: 60,
			Rules: []dataplane.Rule{{ID: "r", Action: forward}},
		}},
	}
	for i, port := range ports[1:] {
		address := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), uint16(port))
		l.targets = append(l.targets, dataplane.Target{ID: fmt.Sprint("t", i), Address: address})
	}
	t.Cleanup(l.proxy.stop)
	return l
}

func (l *retryLab) register(targets []dataplane.Target) {
	l.config.Groups[0].Targets = targets
	health := dataplane.Health{}
	for _, target := range targets {
		health[target.ID] = elbv2api.Health{State: elbv2api.Healthy}
	}
	want := dataplane.Render(l.config, health, dataplane.Environment{Dir: l.proxy.dir, Connections: 100})
	require.NoError(l.t, l.proxy.apply(l.t.Context(), want))
}

// listen starts a target that responds with its ID, and never responds to /hold.
func (l *retryLab) listen(target dataplane.Target) {
	listener, err := net.Listen("tcp", target.Address.String())
	require.NoError(l.t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hold" {
			l.held <- struct{}{}
			<-r.Context().Done()
		}
		fmt.Fprint(w, target.ID)
	})}
	go func() { _ = server.Serve(listener) }()
	l.t.Cleanup(func() { server.Close() })
}

func (l *retryLab) address() string { return fmt.Sprint("127.0.0.2:", l.config.Listeners[0].Port) }

// getFrom sends a request from one of the loopback addresses.
func (l *retryLab) getFrom(client int) string {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(client+1))}}
	httpClient := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dialer.DialContext}}
	response, err := httpClient.Get("http://" + l.address())
	require.NoError(l.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(l.t, err)
	return fmt.Sprint(response.StatusCode, " ", string(body))
}

func TestRetries_SeveralDeadTargets(t *testing.T) {
	for name, group := range map[string]dataplane.Group{
		"least outstanding": {Algorithm: "least_outstanding_requests"},
		"random":            {Algorithm: "weighted_random"},
		"source IP":         {Stickiness: "source_ip"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newRetryLab(t, group, 5)
			l.listen(l.targets[0])
			l.register(l.targets[:1])
			busy, err := net.Dial("tcp", l.address()) // the live target now has the most outstanding requests
			require.NoError(t, err)
			defer busy.Close()
			fmt.Fprint(busy, "GET /hold HTTP/1.1\r\nHost: test\r\n\r\n")
			<-l.held

			l.register(l.targets)
			assert.Zero(t, l.proxy.earlier[dataplane.Reloads], "targets are added without a reload")
			const clients = 50
			for client := range clients {
				require.Equal(t, "200 t0", l.getFrom(client))
			}

			l.listen(l.targets[1])
			client := 0
			testkit.Eventually(t, time.Minute, func() (bool, string) {
				client = (client + 1) % clients
				got := l.getFrom(client)
				return got == "200 t1", got
			})
		})
	}
}

func TestRetries_AllTargetsSidelined(t *testing.T) {
	t.Parallel()
	l := newRetryLab(t, dataplane.Group{Algorithm: "least_outstanding_requests"}, 2)
	l.register(l.targets)
	assert.Contains(t, l.getFrom(0), "502")
	l.listen(l.targets[1])
	assert.Equal(t, "200 t1", l.getFrom(0), "a request does not wait for the next check")
}
