package ecs

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

func TestLateCall_CreatesNoInterface(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		late := r.calls.PauseAt(t, "CreateNetworkInterface")
		r.do("CreateService", `"serviceName":"web","taskDefinition":"good","desiredCount":1,NETWORK`)
		assert.Equal(t, "ecs.amazonaws.com", late.Await().Service)

		require.NoError(t, r.locks.Delete(t.Context(), SchedulerLeaseKey))
		r.awaitSteady(1)
		r.update(`"desiredCount":0`)
		r.await("[0] 0", r.held, "")

		assert.ErrorIs(t, late.Resume(), kvstore.ErrFenced)
		assert.Equal(t, "[0] 0", r.held(""))
	})
}
