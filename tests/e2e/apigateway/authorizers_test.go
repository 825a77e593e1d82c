package apigateway

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	sdk "github.com/aws/aws-sdk-go/service/apigatewayv2"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// issuer is an OpenID Connect provider on loopback.
type issuer struct {
	*httptest.Server
	key *rsa.PrivateKey
}

func startIssuer(t *testing.T) *issuer {
	idp := &issuer{key: must(rsa.GenerateKey(rand.Reader, 2048))(t)}
	idp.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{ // both the discovery document and the key set
			"issuer":   "https://" + r.Host,
			"jwks_uri": "https://" + r.Host + "/keys",
			"keys":     []jose.JSONWebKey{{Key: idp.key.Public(), KeyID: "1", Algorithm: "RS256", Use: "sig"}},
		})
	}))
	t.Cleanup(idp.Close)
	return idp
}

// token returns an Authorization header with valid claims, after some changes.
func (idp *issuer) token(t *testing.T, key *rsa.PrivateKey, changes map[string]any) string {
	claims := map[string]any{
		"iss": idp.URL, "sub": "alice", "aud": "pets", "scope": "read write", "exp": time.Now().Add(time.Hour).Unix(),
	}
	maps.Copy(claims, changes)
	signing := jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: key, KeyID: "1"}}
	return "Bearer " + must(jwt.Signed(must(jose.NewSigner(signing, nil))(t)).Claims(claims).Serialize())(t)
}

func jwtAuthorizer(f *fixture, issuer string) *sdk.CreateAuthorizerInput {
	return &sdk.CreateAuthorizerInput{
		ApiId:            f.id,
		Name:             new("jwt"),
		AuthorizerType:   new("JWT"),
		IdentitySource:   []*string{new("$request.header.Authorization")},
		JwtConfiguration: &sdk.JWTConfiguration{Issuer: &issuer, Audience: []*string{new("pets")}},
	}
}

func testJWT(t *testing.T, n *cloud.Node, idp *issuer) {
	f := newFixture(t, n)
	f.quickCreate()
	integration := f.integration("/")
	integration.RequestParameters = map[string]*string{"overwrite:header.x-user": new("$context.authorizer.claims.sub")}
	route := f.route("GET /me", integration).SetAuthorizationType("JWT").SetAuthorizationScopes([]*string{new("read")})
	route.AuthorizerId = must(f.CreateAuthorizer(jwtAuthorizer(f, idp.URL)))(t).AuthorizerId
	must(f.CreateRoute(route))(t)
	assert.JSONEq(t, `{"message":"Unauthorized"}`, f.await(401, "GET", "/me").body)
	got := f.await(http.StatusOK, "GET", "/me", "Authorization", idp.token(t, idp.key, nil), "X-User", "root")
	assert.Equal(t, []string{"alice"}, got.echo(t).Header["X-User"])

	forger := must(rsa.GenerateKey(rand.Reader, 2048))(t)
	later := time.Now().Add(time.Hour).Unix()
	for name, c := range map[string]struct {
		token  string
		status int
	}{
		"access token":  {idp.token(t, idp.key, map[string]any{"aud": []string{}, "client_id": "pets"}), 200},
		"garbage":       {"Bearer a.b.c", 401},
		"forged":        {idp.token(t, forger, nil), 401},
		"expired":       {idp.token(t, idp.key, map[string]any{"exp": time.Now().Add(-time.Minute).Unix()}), 401},
		"not yet valid": {idp.token(t, idp.key, map[string]any{"nbf": later}), 401},
		"audience":      {idp.token(t, idp.key, map[string]any{"aud": "other", "client_id": "pets"}), 401},
		"issuer":        {idp.token(t, idp.key, map[string]any{"iss": idp.URL + "/other"}), 401},
		"scope":         {idp.token(t, idp.key, map[string]any{"scope": "write"}), 403},
	} {
		assert.Equal(t, c.status, f.send(f.request("GET", "/me", "", "Authorization", c.token)).status, name)
	}
}

func testIAMAuthorization(t *testing.T, n, stranger *cloud.Node) {
	f := newFixture(t, n)
	f.quickCreate()
	integration := f.integration("/")
	integration.RequestParameters = map[string]*string{"overwrite:header.x-user": new("$context.identity.userArn")}
	must(f.CreateRoute(f.route("POST /pets/{id}", integration).SetAuthorizationType("AWS_IAM")))(t)
	assert.JSONEq(t, `{"message":"Forbidden"}`, f.await(403, "POST", "/pets/1").body)

	signed := func(as *cloud.Node, path string) response {
		r := f.request("POST", path, "body")
		signer := v4.NewSigner(as.Session().Config.Credentials)
		must(signer.Sign(r, strings.NewReader("body"), "execute-api", "us-east-1", time.Now()))(t)
		return f.send(r)
	}
	user := newUser(t, n, "caller", fmt.Sprintf(`{"Effect":"Allow","Action":"execute-api:Invoke",
		"Resource":"arn:aws:execute-api:us-east-1:%s:%s/$default/POST/pets/1"}`, n.Account, *f.id))
	testkit.Eventually(t, patience, func() (bool, string) {
		got := signed(user, "/pets/1")
		return got.status == http.StatusOK && strings.Contains(got.body, ":user/caller"), got.body
	})
	assert.Equal(t, http.StatusForbidden, signed(user, "/pets/2").status)
	assert.Equal(t, http.StatusOK, signed(n, "/pets/2").status)
	assert.Equal(t, http.StatusForbidden, signed(stranger, "/pets/2").status)
}
