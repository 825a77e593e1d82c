package eks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func TestLateCall_OpensNoEndpoint(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		const lease = LeasePrefix + testAccount + "/k"
		r.daemon("n1")
		r.run(`CreateCluster name: k, version: '1.33', $cluster
			DescribeCluster name: k ~> status:ACTIVE`)
		late := r.calls.PauseAt(t, "AuthorizeSecurityGroupIngress")
		r.run(`UpdateClusterConfig name: k, resourcesVpcConfig: {publicAccessCidrs: [11.0.0.0/8]} => u=id`)
		caller := late.Await()
		assert.Equal(t, "eks.amazonaws.com", caller.Service)

		require.NoError(t, r.locks.Delete(t.Context(), lease))
		r.daemon("n2")
		r.run(`DescribeUpdate name: k, updateId: $u ~> status:Successful
			UpdateClusterConfig name: k, resourcesVpcConfig: {publicAccessCidrs: [12.0.0.0/8]} => u=id
			DescribeUpdate name: k, updateId: $u ~> status:Successful`)

		assert.ErrorIs(t, late.Resume(), kvstore.ErrFenced)
		edge, err := r.Networks.Resources(t.Context(), caller.Account)
		require.NoError(t, err)
		var admitted []string
		for group := range records.Each[ec2api.SecurityGroup](edge) {
			for _, rule := range group.Rules {
				if !rule.Egress && rule.CIDR.IsValid() {
					admitted = append(admitted, rule.CIDR.String())
				}
			}
		}
		assert.Equal(t, []string{"12.0.0.0/8"}, admitted)

		r.run(`DeleteCluster name: k
			DescribeCluster name: k ~> !ResourceNotFound`)
		<-time.After(time.Second)
		for _, key := range []string{lease, lease + "/teardown"} {
			_, err = r.ec2Records.Get(t.Context(), "_fence."+key)
			assert.ErrorIs(t, err, kvstore.ErrNotFound, "a deleted cluster leaves no fence in EC2's bucket")
		}
	})
}
