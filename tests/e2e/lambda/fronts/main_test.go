package fronts

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary, lambdalab.Runtimes()) }

// site is the cloud as one subtest sees it.
type site struct {
	*lambdalab.Lab
	balancers elblab.Lab
}

func TestFronts(t *testing.T) {
	balancers := elblab.Start(t, machinelab.Options{Binary: binary})
	lab := lambdalab.Attach(t, balancers.Lab, binary)
	for name, test := range map[string]func(*testing.T, *site){
		"PublicURL":    publicURL,
		"SignedURL":    signedURL,
		"StreamedURL":  streamedURL,
		"Balancer":     balancer,
		"VPCLink":      vpcLink,
		"Subscription": subscription,
		"Rotation":     rotation,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{Lab: lab.For(t), balancers: *balancers}
			s.balancers.T = t
			test(t, s)
		})
	}
}

// gatewayClient sends every request to the node's gateway, whatever its host name.
func (s *site) gatewayClient() *http.Client {
	endpoint, err := url.Parse(s.Node.Endpoint())
	require.NoError(s.T, err)
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, endpoint.Host)
	}
	transport := &http.Transport{DialContext: dial, TLSClientConfig: s.Node.TLS(), DisableKeepAlives: true}
	return &http.Client{Transport: transport, Timeout: machinelab.Patience}
}

func newRequest(t *testing.T, method, url, body string) *http.Request {
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	require.NoError(t, err)
	r.Header.Set("Content-Type", "application/json")
	return r
}

type reply struct {
	status int
	header http.Header
	body   string
}

func send(t *testing.T, client *http.Client, r *http.Request) reply {
	t.Helper()
	response, err := client.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return reply{response.StatusCode, response.Header, string(body)}
}

// decodeEvent decodes the event that the test function has echoed.
func (r reply) decodeEvent(t *testing.T, event any) {
	t.Helper()
	require.Equal(t, http.StatusOK, r.status, r.body)
	var echo lambdalab.Echo
	require.NoError(t, json.Unmarshal([]byte(r.body), &echo))
	require.NoError(t, json.Unmarshal(echo.Event, event))
}
