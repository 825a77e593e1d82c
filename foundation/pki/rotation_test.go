package pki

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMesh_FollowsTrust(t *testing.T) {
	old, next := authority(t), authority(t)
	name := Name{Node: "n", Use: UseNode}
	a, b, stale := member(t, old, name), member(t, old, name), member(t, old, name)
	meshA, meshB := a.Mesh(), b.Mesh()
	both := slices.Concat(old.Certificate(), next.Certificate())
	for _, id := range []*Identity{a, b, stale} {
		require.NoError(t, id.Trust(both))
	}
	require.ErrorContains(t, a.Trust(next.Certificate()), "must include the issuer")

	for _, id := range []*Identity{a, b} {
		require.NoError(t, id.Reissue(next, name, time.Now()))
		_, _, serverErr, clientErr := shake(t, meshA, meshB)
		require.NoError(t, errors.Join(serverErr, clientErr))
	}

	require.NoError(t, a.Trust(next.Certificate()))
	_, _, serverErr, _ := shake(t, meshA, stale.Mesh())
	require.ErrorContains(t, serverErr, "failed to verify certificate")
	_, _, _, clientErr := shake(t, stale.Mesh(), meshA)
	require.ErrorContains(t, clientErr, "failed to verify certificate")

	role := member(t, next, Name{Node: "edge", Use: "dns"})
	_, _, _, clientErr = shake(t, role.Server(true), meshA)
	require.ErrorIs(t, clientErr, ErrNoNode)
}

func TestLoad_InterruptedReissue(t *testing.T) {
	ca := authority(t)
	name := Name{Node: "n", Use: UseNode}
	id := member(t, ca, name)
	read := func(file string) []byte {
		text, err := os.ReadFile(filepath.Join(id.dir, file))
		require.NoError(t, err)
		return text
	}
	oldKey := read(keyFile)
	require.NoError(t, id.Reissue(ca, name, time.Now()))
	combined := slices.Concat(read(certFile), read(keyFile))
	require.NoError(t, os.WriteFile(filepath.Join(id.dir, certFile), combined, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(id.dir, keyFile), oldKey, 0o600))

	loaded, err := Load(id.dir)
	require.NoError(t, err)
	require.NoError(t, loaded.Renew(ca, name, time.Now()))
	require.NotEqual(t, oldKey, read(keyFile))
	_, err = Load(id.dir)
	require.NoError(t, err)
}

func TestNeedsRenewal_ClockWasSetBack(t *testing.T) {
	ca := authority(t)
	cert := member(t, ca, Name{Node: "n", Use: UseNode}).Leaf()
	require.False(t, ca.NeedsRenewal(cert, time.Now().Add(-time.Minute)))
	require.True(t, ca.NeedsRenewal(cert, time.Now().Add(-2*time.Hour)))
}
