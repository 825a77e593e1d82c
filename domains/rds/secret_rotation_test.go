package rds

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
