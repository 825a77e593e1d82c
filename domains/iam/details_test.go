package iam

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestGetAccountAuthorizationDetails_ReadsPrincipalsOnlyForThePage(t *testing.T) {
	_, conn, js := testkit.StartTestJetStream(t)
	s := newService(t, js)
	const roles = 40
	principal := `{"Service":"ec2.amazonaws.com"}`
	for i := range roles {
		trust := `{"Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":` + principal + `}}`
		in := &api.CreateRoleRequest{RoleName: new(fmt.Sprint("r", i)), AssumeRolePolicyDocument: &trust}
		created, err := s.CreateRole(t.Context(), admin(), in)
		require.NoError(t, err)
		principal = fmt.Sprintf(`{"AWS":%q}`, *created.Role.Arn)
	}
	requestsFor := func(size int) int {
		before := conn.Stats().OutMsgs
		in := &api.GetAccountAuthorizationDetailsRequest{MaxItems: new(int32(size))}
		out, err := s.GetAccountAuthorizationDetails(t.Context(), admin(), in)
		require.NoError(t, err)
		require.Len(t, out.RoleDetailList, size)
		return int(conn.Stats().OutMsgs - before)
	}
	requestsFor(1) // fills the cache of records
	small := requestsFor(1)
	assert.Greater(t, requestsFor(roles), small+roles/2)
}
