package access_test

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/credentials"
	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/access"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
)

var ann = access.Principal{
	Account: "012345678901", ARN: "arn:aws:sts::012345678901:assumed-role/dev/ann@example.com", AccessKeyID: "ASIAANN",
	Canonical: "arn:aws:iam::012345678901:role/dev", ID: "AROADEV", Session: "ann@example.com",
}

type presigned struct {
	secret, cluster, service, query string
	age                             time.Duration
}

func token(t *testing.T, change func(*presigned)) string {
	p := presigned{secret: "s", cluster: "shop", service: "sts", query: "Action=GetCallerIdentity&Version=2011-06-15"}
	change(&p)
	r, err := http.NewRequest(http.MethodGet, "https://sts.invalid:9999/?"+p.query, nil)
	require.NoError(t, err)
	if p.cluster != "" {
		r.Header.Set("x-k8s-aws-id", p.cluster)
	}
	signer := v4.NewSigner(credentials.NewStaticCredentials(ann.AccessKeyID, p.secret, "session"))
	_, err = signer.Presign(r, nil, p.service, "us-east-1", time.Minute, time.Now().Add(-p.age))
	require.NoError(t, err)
	return access.TokenPrefix + base64.RawURLEncoding.EncodeToString([]byte(r.URL.String()))
}

func TestTokens(t *testing.T) {
	var outage error
	keys := access.Keys(func(_ context.Context, id, _ string) (*sigv4.Credentials, error) {
		return &sigv4.Credentials{AccessKeyID: id, Secret: "s", SessionToken: "session",
			Identity: sigv4.Identity{Account: ann.Account, Principal: ann.ARN, UserID: ann.ID + ":" + ann.Session}}, outage
	})
	good := token(t, func(p *presigned) { p.age = 14 * time.Minute })
	who, err := keys.Verify(t.Context(), good, "shop")
	require.NoError(t, err)
	assert.Equal(t, ann, who)
	for name, bad := range map[string]string{
		"old":             token(t, func(p *presigned) { p.age = 16 * time.Minute }),
		"postdated":       token(t, func(p *presigned) { p.age = -time.Hour }),
		"wrong secret":    token(t, func(p *presigned) { p.secret = "t" }),
		"another cluster": token(t, func(p *presigned) { p.cluster = "blog" }),
		"no cluster":      token(t, func(p *presigned) { p.cluster = "" }),
		"another service": token(t, func(p *presigned) { p.service = "iam" }),
		"another action":  token(t, func(p *presigned) { p.query = "Action=GetSessionToken" }),
		"two actions":     token(t, func(p *presigned) { p.query += "&Action=GetSessionToken" }),
		"cut":             good[:len(good)-8], "garbage": access.TokenPrefix + "%%", "empty": "",
	} {
		_, err := keys.Verify(t.Context(), bad, "shop")
		assert.ErrorIs(t, err, access.ErrDenied, name)
	}
	outage = errors.New("no store")
	_, err = keys.Verify(t.Context(), good, "shop")
	require.Error(t, err)
	assert.NotErrorIs(t, err, access.ErrDenied)
}

func TestPoliciesInTheirScopes(t *testing.T) {
	user, err := access.Mapping{Grants: []access.Grant{
		{Policy: "AmazonEKSViewPolicy"}, {Policy: "AmazonEKSEditPolicy", Namespaces: []string{"dev-*"}},
		{Policy: access.ClusterAdmin, Namespaces: []string{"own"}}, {Policy: "Unknown"},
	}}.User(ann)
	require.NoError(t, err)
	for request, want := range map[access.Request]bool{
		{Verb: "list", Resource: "pods"}:    true,
		{Verb: "list", Resource: "secrets"}: false,
		{Verb: "list", Resource: "nodes"}:   false,
		{Verb: "get"}:                       false,

		{Namespace: "prod", Verb: "get", Resource: "pods", Subresource: "log"}:  true,
		{Namespace: "prod", Verb: "get", Resource: "pods", Subresource: "exec"}: false,
		{Namespace: "prod", Verb: "*", Resource: "*"}:                           false,
		{Namespace: "dev-1", Verb: "get", Resource: "secrets"}:                  true,
		{Namespace: "owner", Verb: "get", Resource: "secrets"}:                  false,

		{Namespace: "dev-1", Verb: "create", Group: "rbac.authorization.k8s.io", Resource: "roles"}: false,
		{Namespace: "own", Verb: "create", Group: "rbac.authorization.k8s.io", Resource: "roles"}:   true,
	} {
		assert.Equal(t, want, access.Allowing(user.Extra, request) != "", "%+v", request)
	}
}

func TestAReaderOfEverythingGetsNoShell(t *testing.T) {
	reader := access.Grant{Policy: "AmazonEKSAdminViewPolicy"}
	assert.True(t, reader.Allows(access.Request{Verb: "get", Resource: "secrets"}))
	assert.False(t, reader.Allows(access.Request{Verb: "get", Resource: "pods", Subresource: "exec"}))
	assert.False(t, reader.Allows(access.Request{Verb: "get", Resource: "nodes", Subresource: "proxy"}))
}

func TestConfigMap(t *testing.T) {
	roles := "- rolearn: " + ann.Canonical + "\r\n  username: dev:{{SessionName}}\r\n  groups: ['team-{{AccountID}}']\r\n"
	mapping, err := access.FromConfigMap(map[string]string{"mapRoles": roles, "mapUsers": "{"}, ann)
	require.NoError(t, err)
	user, err := mapping.User(ann)
	require.NoError(t, err)
	assert.Equal(t, "dev:ann-example.com", user.Username)
	assert.Equal(t, []string{"team-012345678901"}, user.Groups)

	_, err = access.FromConfigMap(map[string]string{"mapAccounts": "- 012345678901"}, ann)
	assert.NoError(t, err)
	for _, data := range []map[string]string{nil, {"mapRoles": "{"}, {"mapRoles": "- rolearn: " + ann.Canonical + "2"}} {
		_, err := access.FromConfigMap(data, ann)
		assert.ErrorIs(t, err, access.ErrDenied, data)
	}
	_, err = access.Mapping{Username: "system:node:{{SessionName}}"}.User(ann)
	assert.ErrorIs(t, err, access.ErrDenied)
}
