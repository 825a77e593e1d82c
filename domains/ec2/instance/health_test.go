package instance

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestHealth_InstanceOnLostNode(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		id := r.run(``)
		r.settle()
		check := r.s.InstanceHealth().Find
		problems, err := check(t.Context())
		require.NoError(t, err)
		assert.Empty(t, problems)

		m := r.machines.all[id]
		m.Node = "n2"
		m.Unreachable = true
		r.machines.all[id] = m
		problems, err = check(t.Context())
		require.NoError(t, err)
		require.Len(t, problems, 1)
		assert.Equal(t, "instance "+id, problems[0].Resource)
		assert.Equal(t, "is impaired: its node n2 is unreachable", problems[0].Detail)
	})
}
