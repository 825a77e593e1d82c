package pki

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestConstrained_VerifiesOnlyItsDomains(t *testing.T) {
	ca, err := DeriveCA("test", make([]byte, 32))
	require.NoError(t, err)
	root, err := ca.Constrained("cloud.test")
	require.NoError(t, err)
	again, err := ca.Constrained("cloud.test")
	require.NoError(t, err)
	assert.Equal(t, root, again)

	for host, valid := range map[string]bool{
		"a.api.cloud.test": true, "sts.amazonaws.com": false, "othercloud.test": false,
		"192.0.2.1": false, "2001:db8::1": false,
	} {
		cert, err := ca.Serve(Name{Node: "n1", Hosts: []string{host}}, time.Now())
		require.NoError(t, err)
		// The unconstrained root as an intermediate must not lift the constraints.
		opts := x509.VerifyOptions{DNSName: host, Roots: x509.NewCertPool(), Intermediates: ca.Client().RootCAs}
		require.True(t, opts.Roots.AppendCertsFromPEM(root))
		_, err = cert.Leaf.Verify(opts)
		assert.Equal(t, valid, err == nil, "%s: %v", host, err)

		_, err = cert.Leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: ca.Client().RootCAs})
		assert.NoError(t, err, host)
	}
}
