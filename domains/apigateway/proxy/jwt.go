package proxy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	api "github.com/mulgadc/spinifex/foundation/aws/api/apigatewayv2"
	"github.com/mulgadc/spinifex/foundation/oidc"
	"github.com/mulgadc/spinifex/foundation/outbound"
)

const (
	issuerTimeout = 10 * time.Second
	// clockSkew is how far an issuer's clock may be ahead.
	clockSkew = 5 * time.Second
)

func (p *Proxy) authorizeJWT(ctx context.Context, x *exchange, a *api.Authorizer) error {
	text := x.variable(strings.TrimPrefix(a.IdentitySource[0], "$"))
	if scheme, rest, found := strings.Cut(text, " "); found && strings.EqualFold(scheme, "Bearer") {
		text = strings.TrimSpace(rest)
	}
	if text == "" {
		x.authorizerError = "The request has no token."
		x.header.Set("Www-Authenticate", "Bearer")
		return unauthorized()
	}
	token, err := oidc.ParseAccessToken(text)
	if err != nil {
		return x.rejectToken("the token is malformed")
	}
	if fault := checkClaims(&token.Claims, a.JwtConfiguration, x.start); fault != "" {
		return x.rejectToken(fault)
	}
	ctx, cancel := context.WithTimeout(ctx, issuerTimeout)
	defer cancel()
	err = p.opts.Tokens.Verify(ctx, oidc.Issuer{URL: *a.JwtConfiguration.Issuer}, token)
	if errors.Is(err, oidc.ErrSignature) || errors.Is(err, oidc.ErrNoKeys) {
		return x.rejectToken("the issuer has not signed the token")
	}
	if err != nil {
		x.authorizerError = "The issuer's keys cannot be fetched."
		if errors.Is(err, outbound.ErrDenied) {
			x.authorizerError = "The issuer's keys cannot be fetched: " + outbound.ErrDenied.Error()
		}
		return fail(http.StatusInternalServerError, "AUTHORIZER_CONFIGURATION_ERROR")
	}
	x.identity.claims = map[string]string{}
	for name, value := range token.Claims.All {
		x.identity.claims[name] = claimText(value)
	}
	required := x.route.AuthorizationScopes
	if len(required) == 0 {
		return nil
	}
	x.identity.scopes = scopesOf(&token.Claims)
	if !overlaps(x.identity.scopes, required) {
		x.authorizerError = "The token has none of the route's scopes."
		x.header.Set("Www-Authenticate", `Bearer error="insufficient_scope"`)
		return forbidden()
	}
	return nil
}

func (x *exchange) rejectToken(reason string) error {
	x.authorizerError = reason
	x.header.Set("Www-Authenticate", fmt.Sprintf(`Bearer error="invalid_token", error_description=%q`, reason))
	return unauthorized()
}

// checkClaims returns what is wrong with a token's claims, or "".
func checkClaims(claims *oidc.Claims, config *api.JWTConfiguration, now time.Time) string {
	audience := claims.Audience
	if len(audience) == 0 && claims.Text("client_id") != "" {
		audience = []string{claims.Text("client_id")}
	}
	var notBefore float64
	_ = json.Unmarshal(claims.All["nbf"], &notBefore) // it is optional, and parsing has checked its type
	latest := now.Add(clockSkew)
	switch {
	case claims.Issuer != *config.Issuer:
		return "the token has another issuer"
	case !overlaps(audience, config.Audience):
		return "the token does not have a valid audience"
	case !now.Before(claims.Expires):
		return "the token has expired"
	case claims.Issued.After(latest) || notBefore > float64(latest.Unix()):
		return "the token is not valid yet"
	}
	return ""
}

func overlaps(a, b []string) bool {
	return slices.ContainsFunc(a, func(item string) bool { return slices.Contains(b, item) })
}

// scopesOf reads the claims scope and scp, each of which is a list or a text with spaces.
func scopesOf(claims *oidc.Claims) []string {
	var scopes []string
	for _, name := range []string{"scope", "scp"} {
		var list []string
		if json.Unmarshal(claims.All[name], &list) != nil {
			list = strings.Fields(claims.Text(name))
		}
		scopes = append(scopes, list...)
	}
	return scopes
}

// claimText formats a claim as AWS does, which writes a list as "[a b]".
func claimText(value json.RawMessage) string {
	var list []string
	if json.Unmarshal(value, &list) == nil && list != nil {
		return fmt.Sprint(list)
	}
	return jsonText(value)
}
