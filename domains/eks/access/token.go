package access

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
)

const (
	// TokenPrefix begins the tokens of IAM principals.
	TokenPrefix = "k8s-aws-v1."
	// MaxToken bounds their length.
	MaxToken = 32 << 10

	clusterHeader = "x-k8s-aws-id"
	// tokenLife is how long STS accepts a presigned URL, whatever its X-Amz-Expires says. The AWS CLI relies on that.
	tokenLife = 15 * time.Minute
	clockSkew = 5 * time.Minute
)

// ErrDenied is a token or principal that is refused, as opposed to one that could not be checked.
var ErrDenied = errors.New("access denied")

// Principal is who has signed a token.
type Principal struct {
	Account, ARN, AccessKeyID string
	// Canonical is the ARN of the user, or that of a session's role without its path. ID is their unique id.
	Canonical, ID string
	Session       string
}

// Keys finds an access key of IAM.
type Keys func(ctx context.Context, id, sessionToken string) (*sigv4.Credentials, error)

// Verify checks a token for the cluster of that name. A token is a presigned URL of sts:GetCallerIdentity. The URL is
// never requested, so its host only has to be the one that was signed.
func (keys Keys) Verify(ctx context.Context, token, cluster string) (Principal, error) {
	request, signedAt, err := parseToken(token)
	if err != nil {
		return Principal{}, fmt.Errorf("%w: %w", ErrDenied, err)
	}
	request.Header.Set(clusterHeader, cluster)
	verifier, err := sigv4.New(sigv4.Options{Lookup: keys, Keys: 1, Now: func() time.Time { return signedAt }})
	if err != nil {
		return Principal{}, err
	}
	signed, err := verifier.Verify(ctx, request, nil)
	if refusal, ok := errors.AsType[*aws.Error](err); ok && refusal.Code != "ServiceUnavailable" {
		return Principal{}, fmt.Errorf("%w: %s", ErrDenied, refusal.Code) // its message may repeat the token
	}
	if err != nil {
		return Principal{}, err
	}
	if signed.Scope.Service != "sts" {
		return Principal{}, fmt.Errorf("%w: the token is not signed for sts", ErrDenied)
	}
	who := signed.Identity
	p := Principal{Account: who.Account, ARN: who.Principal, AccessKeyID: signed.Scope.AccessKeyID, Canonical: who.Principal, ID: who.UserID}
	if rest, ok := strings.CutPrefix(p.ARN, "arn:aws:sts::"+p.Account+":assumed-role/"); ok {
		role, _, _ := strings.Cut(rest, "/")
		p.Canonical = "arn:aws:iam::" + p.Account + ":role/" + role
		p.ID, p.Session, _ = strings.Cut(who.UserID, ":")
	}
	return p, nil
}

func parseToken(token string) (r *http.Request, signedAt time.Time, err error) {
	encoded, ok := strings.CutPrefix(token, TokenPrefix)
	text, decodeErr := base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
	u, parseErr := url.Parse(string(text))
	if !ok || len(token) > MaxToken || decodeErr != nil || parseErr != nil || u.Host == "" {
		return nil, signedAt, errors.New("the token is not an encoded URL")
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil || u.Path != "" && u.Path != "/" || query.Get("Action") != "GetCallerIdentity" {
		return nil, signedAt, errors.New("the token is not a GetCallerIdentity request")
	}
	for _, values := range query {
		if len(values) > 1 {
			return nil, signedAt, errors.New("the token has a duplicate parameter")
		}
	}
	if !slices.Contains(strings.Split(query.Get("X-Amz-SignedHeaders"), ";"), clusterHeader) {
		return nil, signedAt, errors.New("the token's signature does not cover " + clusterHeader)
	}
	signedAt, err = time.Parse("20060102T150405Z", query.Get("X-Amz-Date"))
	if age := time.Since(signedAt); err != nil || age > tokenLife || age < -clockSkew {
		return nil, signedAt, errors.New("the token was not signed in the last 15 minutes")
	}
	return &http.Request{Method: http.MethodGet, URL: u, Host: u.Host, Header: http.Header{}}, signedAt, nil
}
