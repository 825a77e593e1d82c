package oidc

import (
	"fmt"

	"github.com/go-jose/go-jose/v4/jwt"
)

// ParseAccessToken reads a token that needs only the claims iss and exp. OAuth access tokens often lack the others that
// Parse requires. Its error is ErrMalformed.
func ParseAccessToken(text string) (*Token, error) {
	signed, err := jwt.ParseSigned(text, algorithms())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	t := &Token{signed: signed}
	var standard jwt.Claims
	if err := signed.UnsafeClaimsWithoutVerification(&standard, &t.Claims.All); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if standard.Issuer == "" || standard.Expiry == nil {
		return nil, fmt.Errorf("%w: the claim iss or exp is missing", ErrMalformed)
	}
	t.Claims.Issuer = standard.Issuer
	t.Claims.Subject = standard.Subject
	t.Claims.Audience = standard.Audience
	t.Claims.Expires = standard.Expiry.Time()
	t.Claims.Issued = standard.IssuedAt.Time()
	return t, nil
}
