package sts_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	iamapi "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sts"
	"github.com/mulgadc/spinifex/foundation/outbound"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// webTrust is a trust policy for a service account of a cluster.
func webTrust(provider string, actions ...string) string {
	host := provider[strings.Index(provider, "/")+1:]
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Federated":%q},"Action":["sts:AssumeRoleWithWebIdentity"%s],
		"Condition":{"StringEquals":{"%s:aud":"sts.amazonaws.com","%s:sub":"system:serviceaccount:default:app"}}}]}`, provider, strings.Join(actions, ""), host, host)
}

func (r *rig) web(role *string, token string) (*api.AssumeRoleWithWebIdentityResponse, error) {
	r.t.Helper()
	op := r.ops["AssumeRoleWithWebIdentity"]
	assert.True(r.t, op.Unsigned)
	call := &aws.Call{Account: account, Principal: aws.Anonymous, SourceIP: "192.0.2.1", Region: "eu-west-1"}
	out, err := op.Handler(r.t.Context(), call, &api.AssumeRoleWithWebIdentityRequest{RoleArn: role, RoleSessionName: new("pod"), WebIdentityToken: new(token)})
	if err != nil {
		return nil, err
	}
	return out.(*api.AssumeRoleWithWebIdentityResponse), nil
}

func TestWebIdentity(t *testing.T) {
	r, issuer := newRig(t), testkit.StartIssuer(t)
	call, _ := r.identify(r.admin)
	provider, err := r.iam.CreateOpenIDConnectProvider(t.Context(), call, &iamapi.CreateOpenIDConnectProviderRequest{
		Url: new(issuer.URL), ThumbprintList: []string{issuer.Thumbprint()}, ClientIDList: []string{"sts.amazonaws.com", "mine"},
	})
	require.NoError(t, err)
	arn := *provider.OpenIDConnectProviderArn
	role, tagged := r.role("pod", webTrust(arn)), r.role("tagged", webTrust(arn, `,"sts:TagSession"`, `,"sts:SetSourceIdentity"`))

	out, err := r.web(role, issuer.Token(t, nil))
	require.NoError(t, err)
	assert.Equal(t, "arn:aws:sts::000000000001:assumed-role/pod/pod", *out.AssumedRoleUser.Arn)
	assert.Equal(t, "system:serviceaccount:default:app", *out.SubjectFromWebIdentityToken)
	assert.Equal(t, "sts.amazonaws.com", *out.Audience)
	require.NoError(t, r.ask(callerOf(out.Credentials), "s3", "GetObject", "arn:aws:s3:::b/k"))

	_, err = r.web(role, issuer.Token(t, map[string]any{"aud": "x", "azp": "sts.amazonaws.com"}))
	require.NoError(t, err)
	_, err = r.web(role, issuer.Token(t, map[string]any{"azp": "mine"}))
	requireCode(t, "AccessDenied", err, "Not authorized")

	tags := map[string]any{
		"https://aws.amazon.com/tags":            map[string]any{"principal_tags": map[string][]string{"team": {"red"}}, "transitive_tag_keys": []string{"team"}},
		"https://aws.amazon.com/source_identity": "alice",
	}
	_, err = r.web(role, issuer.Token(t, tags))
	requireCode(t, "AccessDenied", err, "Not authorized to perform sts:AssumeRoleWithWebIdentity")
	out, err = r.web(tagged, issuer.Token(t, tags))
	require.NoError(t, err)
	assert.Equal(t, "alice", *out.SourceIdentity)
	who, _ := r.identify(callerOf(out.Credentials))
	assert.Equal(t, map[string]string{"team": "red"}, who.SessionTags)

	pinned := r.role("pinned", strings.Replace(webTrust(arn), `"Condition":{`,
		`"Condition":{"Bool":{"sts:RoleAuthorizedByIdp":"true"},`, 1))
	_, err = r.web(pinned, issuer.Token(t, nil))
	requireCode(t, "AccessDenied", err, "Not authorized")
	for _, roles := range []any{*pinned, []string{*tagged, *pinned}} {
		token := issuer.Token(t, map[string]any{"https://aws.amazon.com/roles": roles})
		_, err = r.web(pinned, token)
		require.NoError(t, err)
		_, err = r.web(role, token)
		requireCode(t, "InvalidIdentityToken", err, "roles claim")
	}

	for name, c := range map[string]struct {
		role          *string
		token         string
		code, message string
	}{
		"no token":             {role, "abcd", "InvalidIdentityToken", "not a valid JWT"},
		"another subject":      {role, issuer.Token(t, map[string]any{"sub": "system:serviceaccount:default:other"}), "AccessDenied", "Not authorized"},
		"another audience":     {role, issuer.Token(t, map[string]any{"aud": "mine"}), "AccessDenied", "Not authorized"},
		"an audience not ours": {role, issuer.Token(t, map[string]any{"aud": "x"}), "InvalidIdentityToken", "Incorrect token audience"},
		"an old token":         {role, issuer.Token(t, map[string]any{"exp": time.Now().Add(-time.Minute).Unix()}), "ExpiredTokenException", "Token expired"},
		"a token of tomorrow":  {role, issuer.Token(t, map[string]any{"iat": time.Now().Add(24 * time.Hour).Unix()}), "InvalidIdentityToken", "future"},
		"an unknown issuer":    {role, issuer.Token(t, map[string]any{"iss": "https://issuer.example"}), "InvalidIdentityToken", "No OpenIDConnect provider found in your account for https://issuer.example"},
		"no such role":         {new("arn:aws:iam::000000000001:role/none"), issuer.Token(t, nil), "AccessDenied", "Not authorized"},
		"another account":      {new("arn:aws:iam::000000000002:role/none"), issuer.Token(t, nil), "InvalidIdentityToken", "No OpenIDConnect provider"},
		"no role":              {new("arn:aws:iam::000000000001:user/admin"), issuer.Token(t, nil), "ValidationError", "is invalid"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := r.web(c.role, c.token)
			requireCode(t, c.code, err, c.message)
		})
	}
	issuer.TurnKey(t, "one")
	_, err = r.web(role, issuer.Token(t, nil))
	requireCode(t, "InvalidIdentityToken", err, "signature")
}

func TestAnIssuerThatIsAway(t *testing.T) {
	r, issuer := newRig(t), testkit.StartIssuer(t)
	call, _ := r.identify(r.admin)
	_, err := r.iam.CreateOpenIDConnectProvider(t.Context(), call, &iamapi.CreateOpenIDConnectProviderRequest{
		Url: new(issuer.URL), ThumbprintList: []string{issuer.Thumbprint()}, ClientIDList: []string{"sts.amazonaws.com"},
	})
	require.NoError(t, err)
	issuer.Close()
	_, err = r.web(r.role("pod", trust("")), issuer.Token(t, nil))
	requireCode(t, "IDPCommunicationError", err, "could not be reached")
}

func TestAssumeRoleWithWebIdentity_PrivateIssuer(t *testing.T) {
	r, issuer := newRig(t), testkit.StartIssuer(t)
	r.serve(outbound.Guard{})
	call, _ := r.identify(r.admin)
	provider, err := r.iam.CreateOpenIDConnectProvider(t.Context(), call, &iamapi.CreateOpenIDConnectProviderRequest{
		Url:            new(issuer.URL),
		ThumbprintList: []string{issuer.Thumbprint()},
		ClientIDList:   []string{"sts.amazonaws.com"},
	})
	require.NoError(t, err)
	_, err = r.web(r.role("pod", webTrust(*provider.OpenIDConnectProviderArn)), issuer.Token(t, nil))
	requireCode(t, "InvalidIdentityToken", err, "outbound.allowed_networks")
}
