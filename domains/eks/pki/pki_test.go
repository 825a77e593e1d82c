package pki_test

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/pki"
)

func TestACertificateServesOnlyItsPurpose(t *testing.T) {
	keys, err := pki.New()
	require.NoError(t, err)
	verify := func(s pki.Subject, trust pki.Pair, usage x509.ExtKeyUsage, host string) error {
		pair, err := keys.CA.Issue(s)
		require.NoError(t, err)
		parsed, err := pair.TLS()
		require.NoError(t, err)
		_, err = parsed.Leaf.Verify(x509.VerifyOptions{
			Roots: pki.Pool(trust), KeyUsages: []x509.ExtKeyUsage{usage}, DNSName: host, CurrentTime: time.Now().Add(time.Hour),
		})
		return err
	}
	server, client := pki.Subject{User: "node", Hosts: []string{"10.0.0.5", "node.internal"}}, pki.Subject{User: "ann"}
	assert.NoError(t, verify(server, keys.CA, x509.ExtKeyUsageServerAuth, "10.0.0.5"))
	assert.NoError(t, verify(server, keys.CA, x509.ExtKeyUsageServerAuth, "node.internal"))
	assert.Error(t, verify(server, keys.CA, x509.ExtKeyUsageClientAuth, ""))
	assert.NoError(t, verify(client, keys.CA, x509.ExtKeyUsageClientAuth, ""))
	assert.Error(t, verify(client, keys.FrontProxy, x509.ExtKeyUsageClientAuth, ""))
	client.Lifetime = time.Minute
	assert.ErrorContains(t, verify(client, keys.CA, x509.ExtKeyUsageClientAuth, ""), "expired")

	published, err := keys.JWKS()
	require.NoError(t, err)
	assert.Contains(t, string(published), `"n":`)
	assert.NotContains(t, string(published), `"d":`)
}
