package rds

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestRotateManaged_ChangesOnlyAvailableDatabase(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := newLiveWorld(t)
		w.do(createInstance+onA, "available")
		name := w.databases()[0].secretName()
		assert.ErrorContains(t, w.RotateManaged(t.Context(), w.call.Account, name), "no database")

		w.do(`ModifyDBInstance "ManageMasterUserPassword":true,`+onA, "available")
		before := w.databases()[0].Passwords
		require.NoError(t, w.RotateManaged(t.Context(), w.call.Account, name))
		w.do(`RebootDBInstance `+onA, "available")
		assert.Equal(t, before+1, w.databases()[0].Published)

		w.do(`StopDBInstance `+onA, "stopped")
		assert.ErrorContains(t, w.RotateManaged(t.Context(), w.call.Account, name), "not available")
	})
}

func TestAuthorizeSecret_ExistingSecret(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	w.try(createInstance + onA)
	d := new(*w.databases()[0])
	w.change(func(tx *records.Tx) {
		d.Managed = true
		d.SecretARN = "secret"
		tx.Put(d)
	})
	w.Calls = &awstest.Invoker{Permits: func(aws.Identity) (aws.Permit, error) {
		return func(_ context.Context, need aws.Permission, _ aws.ResourcePolicy) error {
			return aws.Errorf("AccessDeniedException", "%s on %s", need.Action, need.Resource)
		}, nil
	}}
	w.call.Forwarded = aws.Keys{}
	r := &request{DBInstanceIdentifier: new("a")}
	r.ManageMasterUserPassword = new(true)
	assert.NoError(t, w.authorizeSecret(t.Context(), w.call, r), "no secret is created")
	r.RotateMasterUserPassword = true
	assert.ErrorContains(t, w.authorizeSecret(t.Context(), w.call, r), "secretsmanager:RotateSecret on secret")
}
