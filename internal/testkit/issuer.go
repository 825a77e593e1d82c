package testkit

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha1" //nolint:gosec // AWS's thumbprints are SHA-1
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"
)

// Issuer is an OpenID Connect provider on a loopback address.
type Issuer struct {
	*httptest.Server
	// Asked counts the requests.
	Asked atomic.Int32
	// Answer answers in place of the issuer where it returns true; nil never does. It is to be set before
	// the first request.
	Answer func(w http.ResponseWriter, r *http.Request) bool

	key *ecdsa.PrivateKey
	kid string
}

// StartIssuer runs an Issuer until the end of the test.
func StartIssuer(t testing.TB) *Issuer {
	t.Helper()
	i := &Issuer{}
	i.TurnKey(t, "one")
	i.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i.Asked.Add(1)
		if i.Answer != nil && i.Answer(w, r) {
			return
		}
		var answer any = map[string]string{"issuer": i.URL, "jwks_uri": i.URL + "/keys"}
		if r.URL.Path == "/keys" {
			answer = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: i.key.Public(), KeyID: i.kid, Use: "sig"}}}
		}
		_ = json.NewEncoder(w).Encode(answer) // a client hangs up on an answer that is too long
	}))
	t.Cleanup(i.Close)
	return i
}

// TurnKey gives the issuer another key.
func (i *Issuer) TurnKey(t testing.TB, id string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	i.key, i.kid = key, id
}

// Thumbprint is the SHA-1 hash of the server's certificate in hex.
func (i *Issuer) Thumbprint() string {
	hash := sha1.Sum(i.Certificate().Raw) //nolint:gosec
	return hex.EncodeToString(hash[:])
}

// Token is an ID token of "system:serviceaccount:default:app" for "sts.amazonaws.com", valid for an hour, with
// claims that replace those or, where they are nil, leave them out.
func (i *Issuer) Token(t testing.TB, claims map[string]any) string {
	t.Helper()
	all := map[string]any{
		"iss": i.URL, "sub": "system:serviceaccount:default:app", "aud": "sts.amazonaws.com", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
	}
	for name, value := range claims {
		if all[name] = value; value == nil {
			delete(all, name)
		}
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: i.key}, (&jose.SignerOptions{}).WithHeader("kid", i.kid))
	require.NoError(t, err)
	text, err := jwt.Signed(signer).Claims(all).Serialize()
	require.NoError(t, err)
	return text
}
