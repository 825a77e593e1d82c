package pki

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// member makes an identity that an authority has certified.
func member(t *testing.T, ca *CA, name Name) *Identity {
	t.Helper()
	dir := t.TempDir()
	request, err := Request(dir)
	require.NoError(t, err)
	certificate, err := ca.Sign(request, name, time.Now())
	require.NoError(t, err)
	_, err = Save(dir, certificate, ca.Certificate())
	require.NoError(t, err)
	id, err := Load(dir)
	require.NoError(t, err)
	return id
}

func authority(t *testing.T) *CA {
	t.Helper()
	ca, err := NewCA("test", time.Now())
	require.NoError(t, err)
	key, err := ca.Key()
	require.NoError(t, err)
	again, err := ParseCA(ca.Certificate(), key)
	require.NoError(t, err)
	return again
}

// shake connects a client to a server and returns whom the server saw, and both errors.
func shake(t *testing.T, server, client *tls.Config) (peer Name, known bool, serverErr, clientErr error) {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", server)
	require.NoError(t, err)
	defer l.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		conn, err := l.Accept()
		if err != nil {
			serverErr = err
			return
		}
		defer conn.Close()
		if serverErr = conn.(*tls.Conn).HandshakeContext(t.Context()); serverErr == nil {
			state := conn.(*tls.Conn).ConnectionState()
			peer, known = Peer(&state)
			_, serverErr = io.WriteString(conn, "x")
		}
	}()
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: 10 * time.Second}, Config: client}
	conn, err := dialer.DialContext(t.Context(), "tcp", l.Addr().String())
	if clientErr = err; err == nil {
		_, clientErr = io.ReadFull(conn, make([]byte, 1)) // TLS 1.3 tells of a refused client only here
		_ = conn.Close()
	}
	<-done
	return peer, known, serverErr, clientErr
}

func TestNodesOfOneAuthorityKnowEachOther(t *testing.T) {
	ca, other := authority(t), authority(t)
	a := member(t, ca, Name{Node: "a", Use: "node", Hosts: []string{"127.0.0.1"}})
	b := member(t, ca, Name{Node: "b", Use: "node", Hosts: []string{"192.0.2.1"}})
	stranger := member(t, other, Name{Node: "b", Use: "node", Hosts: []string{"127.0.0.1"}})

	peer, known, serverErr, clientErr := shake(t, a.Server(false), b.Client())
	require.NoError(t, serverErr)
	require.NoError(t, clientErr)
	assert.True(t, known)
	assert.Equal(t, Name{Node: "b", Use: "node"}, peer)

	_, _, _, clientErr = shake(t, b.Server(false), a.Client())
	require.Error(t, clientErr, "b is not certified for the address")
	_, _, serverErr, clientErr = shake(t, a.Server(false), stranger.Client())
	require.Error(t, serverErr)
	require.Error(t, clientErr)
	config := stranger.Client()
	config.InsecureSkipVerify = true
	_, known, serverErr, _ = shake(t, a.Server(true), config)
	require.Error(t, serverErr, "a certificate from elsewhere is worse than none")
	assert.False(t, known)
}

func TestTheFirstConnectionIsPinned(t *testing.T) {
	ca := authority(t)
	a := member(t, ca, Name{Node: "a", Use: "node"})
	pin, err := Fingerprint(ca.Certificate())
	require.NoError(t, err)
	_, known, serverErr, clientErr := shake(t, a.Server(true), Pinned(pin))
	require.NoError(t, serverErr)
	require.NoError(t, clientErr)
	assert.False(t, known)

	_, _, _, clientErr = shake(t, member(t, authority(t), Name{Node: "a", Use: "node"}).Server(true), Pinned(pin))
	require.ErrorIs(t, clientErr, ErrOtherCA)
	_, _, _, clientErr = shake(t, a.Server(false), Pinned(pin))
	require.Error(t, clientErr, "nodes only")
}

// TestARoleIsNoNode: who has the certificate of a role must not be taken for a NATS server, which may do everything,
// nor be sent a join token.
func TestARoleIsNoNode(t *testing.T) {
	ca := authority(t)
	a := member(t, ca, Name{Node: "a", Use: UseNode, Hosts: []string{"127.0.0.1"}})
	role := member(t, ca, Name{Node: "edge", Use: "dns", Hosts: []string{"127.0.0.1"}})
	pin, err := Fingerprint(ca.Certificate())
	require.NoError(t, err)

	_, _, serverErr, _ := shake(t, a.Server(false), role.Client())
	require.ErrorIs(t, serverErr, ErrNoNode)
	_, _, _, clientErr := shake(t, role.Server(true), Pinned(pin))
	require.ErrorIs(t, clientErr, ErrNoNode)
	peer, _, serverErr, _ := shake(t, a.Server(true), role.Client())
	require.NoError(t, serverErr)
	assert.Equal(t, "dns", peer.Use, "as a client it is welcome")
}

func TestARevokedCertificateIsRefused(t *testing.T) {
	ca := authority(t)
	a := member(t, ca, Name{Node: "a", Use: UseNode, Hosts: []string{"127.0.0.1"}})
	b := member(t, ca, Name{Node: "b", Use: UseNode, Hosts: []string{"127.0.0.1"}})
	role := member(t, ca, Name{Node: "edge", Use: "dns", Hosts: []string{"127.0.0.1"}})
	now := time.Now()
	a.Revoke(map[string]time.Time{"b": now, "edge": now})
	_, _, serverErr, _ := shake(t, a.Server(false), b.Client())
	require.ErrorIs(t, serverErr, ErrRevoked)
	_, _, serverErr, _ = shake(t, a.Server(true), role.Client())
	require.ErrorIs(t, serverErr, ErrRevoked)
	a.Revoke(map[string]time.Time{"b": now.Add(-time.Minute)})
	_, _, serverErr, _ = shake(t, a.Server(false), b.Client())
	require.NoError(t, serverErr, "it got another one since")
}

func TestACertificateIsRenewedInPlace(t *testing.T) {
	ca := authority(t)
	dir := t.TempDir()
	request, err := Request(dir)
	require.NoError(t, err)
	begin := time.Now().Add(-80 * 24 * time.Hour)
	certificate, err := ca.Sign(request, Name{Node: "a", Use: "node"}, begin)
	require.NoError(t, err)
	id, err := Save(dir, certificate, ca.Certificate())
	require.NoError(t, err)
	assert.True(t, time.Now().After(id.Due()))
	assert.True(t, time.Now().Before(id.Expires()))

	require.NoError(t, id.Renew(ca, Name{Node: "a", Use: "node", Hosts: []string{"127.0.0.1"}}, time.Now()))
	assert.True(t, time.Now().Before(id.Due()))
	require.ErrorContains(t, id.Renew(authority(t), Name{Node: "a", Use: "node"}, time.Now()), "not issued by the CA")
	again, err := Load(dir)
	require.NoError(t, err)
	assert.Equal(t, id.Expires(), again.Expires())

	b := member(t, ca, Name{Node: "b", Use: "node", Hosts: []string{"127.0.0.1"}})
	b.Revoke(map[string]time.Time{"a": begin.Add(time.Hour)})
	_, _, serverErr, _ := shake(t, b.Server(false), id.Client())
	require.ErrorIs(t, serverErr, ErrRevoked, "a host that has not heard of it renews what it has")
}

func TestWrappedSecretsAreForOneNodeAndPlace(t *testing.T) {
	a, err := LoadUnwrapper(t.TempDir())
	require.NoError(t, err)
	b, err := LoadUnwrapper(t.TempDir())
	require.NoError(t, err)
	wrapped, err := Wrap(a.Public(), []byte("secret"), "secrets.a")
	require.NoError(t, err)
	plain, err := a.Open(wrapped, "secrets.a")
	require.NoError(t, err)
	assert.Equal(t, "secret", string(plain))
	_, err = b.Open(wrapped, "secrets.a")
	require.ErrorContains(t, err, "another node")
	_, err = a.Open(wrapped, "secrets.b")
	require.Error(t, err)
	_, err = Wrap([]byte("short"), nil, "")
	require.ErrorContains(t, err, "X25519")
}

func TestDeriveCA(t *testing.T) {
	secret := []byte("32 bytes that nobody else knows.")
	ca, err := DeriveCA("one", secret)
	require.NoError(t, err)
	again, err := DeriveCA("one", secret)
	require.NoError(t, err)
	assert.Equal(t, ca.Certificate(), again.Certificate())
	other, err := DeriveCA("one", []byte("32 bytes that somebody else has."))
	require.NoError(t, err)

	cert, err := again.Serve(Name{Node: "n1", Use: "api", Hosts: []string{"127.0.0.1", "api.test"}}, time.Now())
	require.NoError(t, err)
	server := &tls.Config{Certificates: []tls.Certificate{*cert}}
	_, _, _, err = shake(t, server, ca.Client())
	require.NoError(t, err)
	_, _, _, err = shake(t, server, other.Client())
	require.ErrorContains(t, err, "unknown authority")
}
