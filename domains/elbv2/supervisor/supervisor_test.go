package supervisor

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestThresholds(t *testing.T) {
	// A letter for each check, and the state after it. A new target is checked every second, others every 5.
	for results, want := range map[string]string{"uuh": "iih", "uuuuuuh": "iiiiiuu", "huhuu": "hhhhu", "huuhhuhhh": "hhuuuuuuh"} {
		synctest.Test(t, func(t *testing.T) {
			c, next := newChecks(), make(chan string)
			c.run = func(_ probe, ctx context.Context) (h elbv2api.Health) {
				select {
				case h.State = <-next:
				case <-ctx.Done():
				}
				return h
			}
			go c.watch(t.Context(), "t", probe{Check: dataplane.Check{Interval: 5, Healthy: 3, Unhealthy: 2}},
				elbv2api.Health{State: elbv2api.Initial}, func() {})
			got := ""
			for _, result := range results {
				next <- map[rune]string{'h': elbv2api.Healthy, 'u': elbv2api.Unhealthy}[result]
				synctest.Wait()
				got += c.health()["t"].State[:1]
			}
			assert.Equal(t, want, got, results)
		})
	}
}

func send(t *testing.T, network, address, method, path string, body any) string {
	encoded, err := json.Marshal(body)
	require.NoError(t, err)
	request, err := http.NewRequest(method, "http://test"+path, bytes.NewReader(encoded))
	require.NoError(t, err)
	response, err := (&http.Transport{DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial(network, address) },
	}).RoundTrip(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	reply, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return fmt.Sprint(response.StatusCode, " ", string(reply))
}

func TestTheLastGoodConfigurationStays(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "elb") // a socket's path must be short
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	control := filepath.Join(dir, dataplane.ControlSocket)
	start := func() (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- New(dir, slog.New(slog.DiscardHandler)).Run(ctx) }()
		stop = sync.OnceFunc(func() {
			cancel()
			assert.NoError(t, <-done)
		})
		t.Cleanup(stop)
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			got := send(t, "unix", control, http.MethodGet, dataplane.ReportPath, nil)
			return strings.HasPrefix(got, "200"), got
		})
		return stop
	}
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "target") }))
	defer target.Close()
	port := testkit.FreePorts(t, 1)[0]
	put := func(generation int, action dataplane.Action) string {
		return send(t, "unix", control, http.MethodPut, fmt.Sprint(dataplane.ConfigPath, "?generation=", generation), dataplane.Config{
			Addresses: []netip.Addr{netip.MustParseAddr("127.0.0.2")},
			Listeners: []dataplane.Listener{{ID: "l", Port: int32(port), Protocol: dataplane.HTTP, IdleTimeout: 60,
				Rules: []dataplane.Rule{{ID: "r", Action: action}}}},
			Groups: []dataplane.Group{{ID: "g", IdleTimeout: 60, Check: dataplane.Check{Protocol: dataplane.TCP, Interval: 30, Timeout: 20},
				Targets: []dataplane.Target{{ID: "t", Address: netip.MustParseAddrPort(target.Listener.Addr().String())}}}},
		})
	}
	get := func() string { return send(t, "tcp", fmt.Sprint("127.0.0.2:", port), http.MethodGet, "/", nil) }
	fixed := func(status string) dataplane.Action { return dataplane.Action{Fixed: &dataplane.Fixed{Status: status}} }

	stop := start()
	assert.NotContains(t, put(2, fixed("404")), "fault")
	assert.Contains(t, put(1, fixed("403")), "409 a newer leader")
	assert.Regexp(t, `"fault":.*status`, put(2, fixed("bad")))
	assert.Equal(t, "404 ", get())
	assert.NotContains(t, put(3, dataplane.Action{Forward: []dataplane.Share{{Group: "g"}}}), "fault")
	testkit.Eventually(t, time.Minute, func() (bool, string) { return get() == "200 target", get() })
	assert.Contains(t, put(3, fixed("bad")), "fault")
	stop()
	assert.Contains(t, get(), "refused")
	start()
	assert.Equal(t, "200 target", get(), "without the control plane")
}
