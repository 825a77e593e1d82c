package replicated

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/pki"
)

func TestIdentity_FollowsRotation(t *testing.T) {
	old, err := pki.DeriveCA("old", make([]byte, 32))
	require.NoError(t, err)
	next, err := pki.DeriveCA("next", make([]byte, 32))
	require.NoError(t, err)
	var trusted atomic.Pointer[[]*pki.CA]
	trusted.Store(&[]*pki.CA{old})
	rotating := pki.Rotating(func() []*pki.CA { return *trusted.Load() })

	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	identity := NewIdentity(rotating, "n1")
	server.TLS = identity.serverConfig()
	server.StartTLS()
	defer server.Close()
	get := func(transport *http.Transport) error {
		// Certificates are checked in the handshake, and a connection can become idle after its response is closed.
		transport.DisableKeepAlives = true
		response, err := (&http.Client{Transport: transport}).Get(server.URL)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	current := NewIdentity(rotating, "n2").nodeTransport("n1", "")
	leaked := NewIdentity(pki.Rotating(func() []*pki.CA { return []*pki.CA{old, next} }), "n2").nodeTransport("n1", "")
	require.NoError(t, get(current))
	require.Error(t, get(NewIdentity(rotating, "n2").nodeTransport("another node", "")))

	trusted.Store(&[]*pki.CA{next, old})
	require.NoError(t, get(current))
	require.NoError(t, get(leaked))

	trusted.Store(&[]*pki.CA{next})
	require.NoError(t, get(current))
	require.Error(t, get(leaked))

	recovered := NewIdentity(rotating, "n2").nodeTransport("n1", "recovered")
	require.Error(t, get(recovered), "a recovered cloud uses a lost node")
	identity.SetRealm("recovered")
	require.NoError(t, get(recovered))
	require.Error(t, get(current), "a lost node uses the recovered cloud")
}
