package iam

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/iam/sso"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestStoredAccess reads the records of single sign-on and service control policies in their first format, as after an
// upgrade. Never edit the file.
func TestStoredAccess(t *testing.T) {
	ctx := t.Context()
	_, _, js := testkit.StartTestJetStream(t)
	s := newService(t, js)
	var stored map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(testkit.Must(os.ReadFile("testdata/stored-access.json"))(t), &stored))
	for key, value := range stored {
		testkit.Must(s.bucket.Put(ctx, key, value))(t)
	}
	d := startDirectory(t, js)

	provider := testkit.Must(d.SignOnProvider())(t)
	assert.Equal(t, sso.Provider{
		Issuer: "https://id.example.com", ClientID: "cloud", Secret: "the-secret", CA: "certificates",
		URLs: []string{"https://cloud.example.com"}, Scopes: []string{"teams"},
		NameClaim: "email", GroupsClaim: "teams", SessionSeconds: 3600,
	}, provider.Provider)
	person := sso.Identity{Name: "ada@example.com", Groups: []string{"developers"}}
	roles := testkit.Must(d.SignOnRoles(ctx, provider, person))(t)
	require.Len(t, roles, 1)
	session := roles[0].Session
	assert.True(t, testkit.Must(d.SignOnActive(ctx, &session))(t))
	session.SignOn.Issued = time.Unix(1_600_000_000, 0)
	assert.False(t, testkit.Must(d.SignOnActive(ctx, &session))(t), "earlier sign-ins were revoked")
	mapping := Mapping{Group: "developers", Account: session.Account, Role: "Developer"}
	assert.NoError(t, NewSignOnAdmin(s).Unmap(ctx, mapping))

	root := &aws.Call{Account: session.Account, Principal: rootARN(session.Account)}
	r := &controlRig{t: t, d: d, team: root}
	assert.NoError(t, r.may(root, "sqs:SendMessage"))
	assert.ErrorContains(t, r.may(root, "sqs:DeleteQueue"), explicitControl)
	assert.ErrorContains(t, r.may(root, "sns:Publish"), implicitControl)
}
