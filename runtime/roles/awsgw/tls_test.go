package awsgw

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/sts"
	"github.com/mulgadc/spinifex/foundation/pki"
)

// Beyond loopback the gateway speaks only TLS, under all of its names.
func TestHTTPS(t *testing.T) {
	c := prepare(t)
	c.opts.Listen = "0.0.0.0:0"
	c.start(t)
	c.daemon(t, sts.Operations(sts.New(sts.Deps{})))
	_, err := c.client(t, c.administrator.Secret).GetCallerIdentity(nil)
	require.NoError(t, err)

	_, port, err := net.SplitHostPort(c.gateway.Addr().String())
	require.NoError(t, err)
	for _, host := range []string{"127.0.0.1", "127.0.0.2", "api.example.com"} {
		settings := c.opts.CA.Client()
		settings.ServerName, settings.NextProtos = host, []string{"h2", "http/1.1"}
		at := host
		if net.ParseIP(host) == nil {
			at = "127.0.0.1"
		}
		conn, err := tls.Dial("tcp", net.JoinHostPort(at, port), settings)
		require.NoError(t, err, host)
		assert.Equal(t, "http/1.1", conn.ConnectionState().NegotiatedProtocol)
		require.NoError(t, conn.Close())
	}

	resp, err := http.Get(strings.Replace(c.gateway.Endpoint(), "https:", "http:", 1))
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	assert.Equal(t, http.StatusBadRequest, resp.StatusCode)
	assert.Contains(t, string(text), "HTTP request to an HTTPS server")
}

func TestHTTPS_VersionsAndSuites(t *testing.T) {
	c := prepare(t)
	c.opts.Listen = "0.0.0.0:0"
	c.start(t)
	_, port, err := net.SplitHostPort(c.gateway.Addr().String())
	require.NoError(t, err)
	handshake := func(version uint16, suites ...uint16) error {
		settings := c.opts.CA.Client()
		settings.MinVersion = version
		settings.MaxVersion = version
		settings.CipherSuites = suites
		conn, err := tls.Dial("tcp", "127.0.0.1:"+port, settings)
		if err != nil {
			return err
		}
		return conn.Close()
	}

	assert.NoError(t, handshake(tls.VersionTLS13))
	assert.ErrorContains(t, handshake(tls.VersionTLS11), "protocol version")
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if !strings.HasPrefix(suite.Name, "TLS_ECDHE_ECDSA_") {
			continue // the gateway's own certificates have ECDSA keys
		}
		err := handshake(tls.VersionTLS12, suite.ID)
		if strings.Contains(suite.Name, "_GCM_") || strings.Contains(suite.Name, "_POLY1305_") {
			assert.NoError(t, err, suite.Name)
		} else {
			assert.ErrorContains(t, err, "handshake failure", suite.Name)
		}
	}

	caFile := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(caFile, c.opts.CA.Certificate(), 0o600))
	curl := exec.CommandContext(t.Context(), "curl", "--silent", "--show-error", "--fail", "--noproxy", "*",
		"--tls-max", "1.2", "--cacert", caFile, "https://127.0.0.1:"+port+"/health")
	output, err := curl.CombinedOutput()
	assert.NoError(t, err, "%s", output)
}

func TestCertificatesAreMadeAnewBeforeTheyEnd(t *testing.T) {
	start := time.Now()
	now := start
	ca, err := pki.NewCA("test", now)
	require.NoError(t, err)
	c := newCertificates(ca, "n1", nil)
	c.now = func() time.Time { return now }
	ends := func(host string) time.Time {
		cert, err := c.get(&net.TCPAddr{IP: net.ParseIP(host)})
		require.NoError(t, err)
		require.NoError(t, cert.Leaf.VerifyHostname(host))
		return cert.Leaf.NotAfter
	}
	first := ends("192.0.2.1")
	ends("192.0.2.2")
	now = start.Add(59 * 24 * time.Hour)
	assert.Equal(t, first, ends("192.0.2.1"))
	now = start.Add(61 * 24 * time.Hour)
	assert.True(t, ends("192.0.2.1").After(first))
}

func TestCertificates_VerifyWithConstrainedRoot(t *testing.T) {
	ca, err := pki.NewCA("test", time.Now())
	require.NoError(t, err)
	root, err := ca.Constrained("cloud.test")
	require.NoError(t, err)
	constrained := x509.NewCertPool()
	require.True(t, constrained.AppendCertsFromPEM(root))
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := &http.Server{Handler: http.NotFoundHandler(), ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0)}
	defer server.Close()
	listener := newCertificates(ca, "n1", []string{"localhost", "*.us-east-1.cloud.test"}).listener(plain)
	go func() { _ = server.Serve(listener) }()
	dial := func(name string, roots *x509.CertPool) error {
		conn, err := tls.Dial("tcp", plain.Addr().String(), &tls.Config{ServerName: name, RootCAs: roots})
		if err != nil {
			return err
		}
		return conn.Close()
	}

	for _, label := range []string{"api", "my.bucket.api", "000000000001.dkr.ecr"} {
		assert.NoError(t, dial(label+".us-east-1.cloud.test", constrained), label)
		assert.NoError(t, dial(label+".us-east-1.cloud.test", ca.Client().RootCAs), label)
	}
	assert.ErrorContains(t, dial("db.us-east-1.rds.cloud.test", ca.Client().RootCAs), "certificate is valid for")
}
