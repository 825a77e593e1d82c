package pki

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// dueIdentity returns an identity whose certificate was issued 80 days ago, and its renewal request.
func dueIdentity(t *testing.T, ca *CA, name Name) (*Identity, Renewal) {
	t.Helper()
	dir := t.TempDir()
	request, err := Request(dir)
	require.NoError(t, err)
	certificate, err := ca.Sign(request, name, time.Now().AddDate(0, 0, -80))
	require.NoError(t, err)
	id, err := Save(dir, certificate, ca.Certificate())
	require.NoError(t, err)
	renewal, err := id.Renewal()
	require.NoError(t, err)
	return id, renewal
}

func TestRenewRole_ChangesOnlyTheExpiry(t *testing.T) {
	old, newer := authority(t), authority(t)
	rotating := Rotating(func() []*CA { return []*CA{newer, old} })
	id, renewal := dueIdentity(t, old, Name{Node: "edge", Use: "dns"})
	client := id.Client()
	before := id.Leaf()

	certificate, _, err := rotating.RenewRole(renewal, "edge", nil, time.Now())
	require.NoError(t, err)
	require.NoError(t, id.Install(certificate))

	stored, err := Load(id.dir)
	require.NoError(t, err)
	after := stored.Leaf()
	assert.WithinDuration(t, time.Now().Add(nodeLife), after.NotAfter, time.Minute)
	assert.Equal(t, before.Subject, after.Subject)
	assert.Equal(t, before.NotBefore, after.NotBefore)
	assert.True(t, old.Issued(after))
	shown, err := client.GetClientCertificate(nil)
	require.NoError(t, err)
	assert.Equal(t, after.Raw, shown.Leaf.Raw)
	assert.ErrorIs(t, checkRevoked(after, map[string]time.Time{"edge": time.Now().Add(-time.Hour)}), ErrRevoked)
}

func TestRenewRole_Refusals(t *testing.T) {
	ca := authority(t)
	now := time.Now()
	_, own := dueIdentity(t, ca, Name{Node: "edge", Use: "dns"})
	_, otherRole := dueIdentity(t, ca, Name{Node: "edge", Use: "awsgw"})
	_, otherHost := dueIdentity(t, ca, Name{Node: "other", Use: "dns"})
	_, node := dueIdentity(t, ca, Name{Node: "edge", Use: UseNode})
	_, otherCA := dueIdentity(t, authority(t), Name{Node: "edge", Use: "dns"})
	for want, renewal := range map[string]Renewal{
		"not made with the certificate's key": {Certificate: otherRole.Certificate, Request: own.Request},
		"not for a role of edge":              otherHost,
		"not for a role":                      node,
		"not issued by a CA":                  otherCA,
		"no certificate in PEM":               {},
		"no certificate request":              {Certificate: own.Certificate},
	} {
		_, _, err := ca.RenewRole(renewal, "edge", nil, now)
		assert.ErrorContains(t, err, want)
	}
	_, _, err := ca.RenewRole(own, "edge", map[string]time.Time{"edge": now}, now)
	assert.ErrorIs(t, err, ErrRevoked)
	_, _, err = ca.RenewRole(own, "edge", nil, now.AddDate(0, 0, 11))
	assert.ErrorContains(t, err, "expired")
	_, _, err = ca.RenewRole(own, "edge", map[string]time.Time{"edge": now.AddDate(0, 0, -81)}, now)
	assert.NoError(t, err, "the certificate is newer than the revocation")
}

func TestInstall_KeepsReplacedFiles(t *testing.T) {
	ca := authority(t)
	name := Name{Node: "edge", Use: "dns"}
	id, renewal := dueIdentity(t, ca, name)
	certificate, _, err := ca.RenewRole(renewal, "edge", nil, time.Now())
	require.NoError(t, err)
	replacement, _ := dueIdentity(t, ca, name)
	for _, file := range []string{keyFile, certFile} {
		require.NoError(t, os.Rename(filepath.Join(replacement.dir, file), filepath.Join(id.dir, file)))
	}

	require.ErrorContains(t, id.Install(certificate), "does not match the key")
	stored, err := Load(id.dir)
	require.NoError(t, err)
	assert.Equal(t, replacement.Leaf().Raw, stored.Leaf().Raw)
}
