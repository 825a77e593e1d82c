package oidc

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Errors of Parse and Verify.
var (
	// ErrMalformed: the text is no signed JWT with the claims that an ID token has.
	ErrMalformed = errors.New("oidc: no ID token")
	// ErrUnreachable: the issuer's server does not answer, or nobody vouches for it.
	ErrUnreachable = errors.New("oidc: the issuer cannot be reached")
	// ErrNoKeys: what the issuer's server answers has no key that can have signed the token.
	ErrNoKeys = errors.New("oidc: the issuer has no key for the token")
	// ErrSignature: the signature is not that of the issuer.
	ErrSignature = errors.New("oidc: the token signature is invalid")
)

// algorithms are those that AWS takes.
func algorithms() []jose.SignatureAlgorithm {
	return []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512}
}

// Token is a token that was read. Nothing of it is verified.
type Token struct {
	signed *jwt.JSONWebToken
	Claims Claims
}

// Claims are what a token says.
type Claims struct {
	Issuer          string
	Subject         string
	Audience        []string
	AuthorizedParty string
	Expires         time.Time
	Issued          time.Time
	// All has every claim as JSON.
	All map[string]json.RawMessage
}

// Parse reads a token. Its error is ErrMalformed.
func Parse(text string) (*Token, error) {
	signed, err := jwt.ParseSigned(text, algorithms())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	t := &Token{signed: signed}
	var standard struct {
		jwt.Claims
		AuthorizedParty string `json:"azp"`
	}
	if err := signed.UnsafeClaimsWithoutVerification(&standard, &t.Claims.All); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	for name, missing := range map[string]bool{
		"iss": standard.Issuer == "", "sub": standard.Subject == "", "aud": len(standard.Audience) == 0,
		"exp": standard.Expiry == nil, "iat": standard.IssuedAt == nil,
	} {
		if missing {
			return nil, fmt.Errorf("%w: the claim %s is missing", ErrMalformed, name)
		}
	}
	t.Claims.Issuer, t.Claims.Subject, t.Claims.Audience = standard.Issuer, standard.Subject, standard.Audience
	t.Claims.AuthorizedParty = standard.AuthorizedParty
	t.Claims.Expires, t.Claims.Issued = standard.Expiry.Time(), standard.IssuedAt.Time()
	return t, nil
}

// Text is a claim that is a string, "" for any other.
func (c *Claims) Text(name string) string {
	var text string
	if json.Unmarshal(c.All[name], &text) != nil {
		return ""
	}
	return text
}

// verifyWith checks the signature with the keys that can have made it.
func (t *Token) verifyWith(keys *jose.JSONWebKeySet) error {
	header := t.signed.Headers[0]
	candidates := keys.Keys
	if header.KeyID != "" {
		candidates = keys.Key(header.KeyID)
	}
	found := ErrNoKeys
	for _, key := range candidates {
		if !key.IsPublic() || !key.Valid() || key.Use != "" && key.Use != "sig" || key.Algorithm != "" && key.Algorithm != header.Algorithm {
			continue
		}
		if t.signed.Claims(key) == nil {
			return nil
		}
		found = ErrSignature
	}
	return found
}
