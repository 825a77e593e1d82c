package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/pki"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

type dialer struct{ *httptest.Server }

func (d dialer) Dial(context.Context, string, string, string, string) (net.Conn, error) {
	return net.Dial("tcp", d.Listener.Addr().String())
}

func TestIdentitySurvivesRebootsAndIsRenewed(t *testing.T) {
	keys, err := pki.New()
	require.NoError(t, err)
	config := worker.Config{
		Name: "node", Endpoint: "api.test", Resources: machinesapi.Resources{MilliCPU: 1000, Memory: 1 << 30},
		Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.4"), netip.MustParseAddr("10.0.0.5")},
		VPC:       []netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")}, ServiceCIDR: netip.MustParsePrefix("172.20.0.0/16"),
	}
	file := filepath.Join(t.TempDir(), "state")
	// boot offers a new supervisor an identity with those lifetimes, and returns the one that it then has.
	boot := func(certificate, session time.Duration) (*worker.Identity, error) {
		c := &control{file: file, changed: func() {}, observe: func(*worker.Status) {}}
		require.NoError(t, c.restore())
		server := httptest.NewServer(c)
		defer server.Close()
		_, err := worker.Client{Streams: dialer{server}}.Sync(t.Context(), config, func(context.Context) (worker.Identity, error) {
			pair, err := keys.CA.Issue(pki.Subject{User: "node", Lifetime: certificate})
			pem := []byte(pair.Certificate + pair.Key)
			return worker.Identity{Kubelet: pem, Serving: pem, Proxy: pem, Role: worker.Session{Expires: time.Now().Add(session)}}, err
		})
		return c.current().Identity, err
	}
	ending, err1 := boot(time.Minute, time.Hour)
	certified, err2 := boot(pki.Lifetime, -time.Hour)
	renewed, err3 := boot(pki.Lifetime, worker.SessionLifetime)
	kept, err4 := boot(pki.Lifetime, worker.SessionLifetime)
	require.NoError(t, errors.Join(err1, err2, err3, err4))
	assert.NotEqual(t, ending.Kubelet, certified.Kubelet)
	assert.Equal(t, ending.Role, certified.Role, "a failed renewal must not cost the session")
	assert.Equal(t, certified.Kubelet, renewed.Kubelet, "a new session must not restart the kubelet")
	assert.NotEqual(t, certified.Role, renewed.Role)
	assert.Equal(t, renewed, kept)

	config.Addresses = config.Addresses[:1]
	_, err = boot(0, 0)
	assert.ErrorContains(t, err, "at least one for pods")
}

func TestServicesRestartOnFailureAndOnChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var starts atomic.Int32
		flaky := service{name: "kubelet", run: func(ctx context.Context) error {
			if starts.Add(1) > 2 {
				<-ctx.Done()
			}
			return errors.New("bad flag")
		}}
		s := newServices(slog.New(slog.DiscardHandler))
		defer s.set(t.Context())
		s.set(t.Context(), flaky)
		wait(t.Context(), time.Second)
		assert.Equal(t, "kubelet: bad flag", s.faults())
		s.set(t.Context(), flaky)
		wait(t.Context(), stableAfter)
		assert.Empty(t, s.faults())
		assert.EqualValues(t, 3, starts.Load())
		flaky.version = "2"
		s.set(t.Context(), flaky)
		synctest.Wait()
		assert.EqualValues(t, 4, starts.Load())
	})
}
