package eks

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestNetworkPolicy_IsActiveOnlyIfAllNodesEnforceIt(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.start()
		r.vars["cni"] = "clusterName: k, addonName: vpc-cni"
		r.vars["on"] = `configurationValues: '{"enableNetworkPolicy":"true"}'`
		wanted := func() bool {
			now, err := r.read(t.Context(), testAccount)
			require.NoError(t, err)
			return view{now, named[cluster](now, "", "k")}.wantsPolicies()
		}
		r.PoliciesEnabled = func() bool { return false }
		r.run("CreateAddon $cni, $on => !.*every node of the cloud is upgraded")
		r.PoliciesEnabled = func() bool { return true }

		r.run(`CreateAddon $cni, $on, addonVersion: v1.19.2-eksbuild.5 => addonVersion:v1.19.2-eksbuild.5
			DescribeAddon $cni ~> does not enforce network policies.*update-nodegroup-version.*status:DEGRADED`)
		r.world.with(func() { r.world.enforcing = true })
		r.run(`DescribeAddon $cni ~> status:ACTIVE
			DeleteAddon $cni, preserve: true
			ListAddons clusterName: k ~> addons:\[\]`)
		assert.True(t, wanted(), "preserve keeps the enforcement")
		r.run("CreateAddon $cni")
		assert.False(t, wanted())
	})
}
