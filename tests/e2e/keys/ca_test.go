package keys

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

// httpsAddress is a loopback address that no other test uses.
const httpsAddress = "127.0.77.1"

// handshake connects to the gateway, trusting only the roots in a PEM bundle.
func handshake(t *testing.T, bundle string) error {
	t.Helper()
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM([]byte(bundle)))
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: roots}}
	conn, err := dialer.DialContext(t.Context(), "tcp", httpsAddress+":443")
	if err != nil {
		return err
	}
	return conn.Close()
}

// checkRestoreWarns restores a backup with a key file that still has a retired CA, and with the current one.
func checkRestoreWarns(t *testing.T, n *cloud.Node, outdatedKeyFile string) {
	repository := t.TempDir()
	run(t, n, "backups", "create", repository)
	for file, warns := range map[string]bool{outdatedKeyFile: true, copyKeyFile(t, n): false} {
		r := cloud.New(t, cloud.Options{Binary: binary, SealingKey: file}).Spinifex("restore", repository)
		require.Zero(t, r.Status, r.Stderr)
		require.Equal(t, warns, strings.Contains(r.Stderr, "the key file is older than the backup"), r.Stderr)
	}
}

func TestRotateCA_API(t *testing.T) {
	t.Parallel()
	n := cloud.Start(t, cloud.Options{Binary: binary, Env: []string{"SPINIFEX_AWSGW_HTTPS_ADDRESS=" + httpsAddress}})
	clientsFile := func() string {
		text, err := os.ReadFile(filepath.Join(n.Dir, "aws", "ca.pem"))
		require.NoError(t, err)
		return string(text)
	}
	old := run(t, n, "ca")
	refused(t, n, "run spinifex keys ca add api first", "keys", "ca", "switch", "api")
	refused(t, n, "not in a cluster", "keys", "ca", "add", "cluster")
	refused(t, n, "expected api or cluster", "keys", "ca", "add", "acm")

	run(t, n, "keys", "ca", "add", "api")
	run(t, n, "keys", "ca", "add", "api")
	both := run(t, n, "ca")
	require.Equal(t, 2, strings.Count(both, "BEGIN CERTIFICATE"))
	require.Equal(t, both, clientsFile())
	require.NoError(t, handshake(t, old))
	require.Contains(t, n.Spinifex("doctor").Stdout, "spinifex keys ca switch api")
	refused(t, n, "run spinifex keys ca switch api first", "keys", "ca", "retire", "api")

	outdatedKeyFile := copyKeyFile(t, n)
	run(t, n, "keys", "ca", "switch", "api")
	require.NoError(t, handshake(t, both))
	require.ErrorContains(t, handshake(t, old), "unknown authority")

	run(t, n, "keys", "ca", "retire", "api")
	current := run(t, n, "ca")
	require.Equal(t, both, old+current)
	require.Equal(t, current, clientsFile())
	checkRestoreWarns(t, n, outdatedKeyFile)
	rotate(t, n)
	restart(n)
	require.NoError(t, handshake(t, current), "neither a restart nor a new sealing key changes the CA")
}
