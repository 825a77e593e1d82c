package daemon

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks"
)

func TestLate_NeededButUnset(t *testing.T) {
	var deps lateDeps
	require.NoError(t, deps.check(), "nothing is needed")

	get := deps.clusters.need(&deps)
	require.ErrorContains(t, deps.check(), "*eks.Service")
	assert.Panics(t, func() { get() })

	service := &eks.Service{}
	deps.clusters.set(service)
	require.NoError(t, deps.check())
	assert.Same(t, service, get())
}

func TestLate_PassToInEitherOrder(t *testing.T) {
	var deps lateDeps
	var number late[int]
	var received []int
	receive := func(n int) { received = append(received, n) }

	number.passTo(&deps, receive)
	require.Error(t, deps.check())
	number.set(7)
	number.passTo(&deps, receive)
	require.NoError(t, deps.check())
	assert.Equal(t, []int{7, 7}, received)
}
