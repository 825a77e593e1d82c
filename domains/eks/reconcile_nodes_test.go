package eks

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/seal"
)

func TestNodeSession_RenewedAfterKeyRotation(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.start()
		tokensAfter := func(wait time.Duration) (tokens map[string]string) {
			<-time.After(wait)
			r.world.with(func() { tokens = maps.Clone(r.world.tokens) })
			return tokens
		}
		id, err := r.keyFile.Generate()
		require.NoError(t, err)
		state := r.Sealer.State()
		state.Serial++
		state.Keys = append(state.Keys, seal.KeyState{ID: id})
		state.Current = id
		require.NoError(t, r.keyFile.Apply(state))

		renewed := tokensAfter(2 * rotationCheck)
		require.Len(t, renewed, 2)
		for node, token := range renewed {
			key, _ := seal.SealedWith(token)
			assert.Equal(t, id, key, node)
		}
		assert.Equal(t, renewed, tokensAfter(resync+time.Minute), "sessions are renewed once")
	})
}

func TestNodegroup_ReportsHangingUserData(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.world.nodeFault = "waiting for user data: script 1 has not finished"
		r.daemon("n1")
		r.run(`CreateCluster name: k, $cluster
			DescribeCluster name: k ~> status:ACTIVE
			CreateNodegroup $g, $nodes
			DescribeNodegroup $g ~> NodeCreationFailure.*script 1 has not finished.*status:CREATING
			DescribeNodegroup $g ~> status:CREATE_FAILED
			DescribeNodegroup $g => script 1 has not finished`)
	})
}

func TestNodeSession_HasInstanceKeys(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.start()
		r.world.with(func() {
			session, err := stsapi.Open(r.Sealer, r.world.session.AccessKeyID, r.world.session.Token)
			require.NoError(t, err)
			assert.Regexp(t, `^\[arn:aws:ec2:r-1:\d+:instance/i-`, session.Claims["ec2:SourceInstanceARN"])
			assert.Regexp(t, `^\[vpc-`, session.Claims["aws:Ec2InstanceSourceVpc"])
			assert.Regexp(t, `^\[[\d.]+\]`, session.Claims["aws:Ec2InstanceSourcePrivateIPv4"])
			assert.Equal(t, []string{"2.0"}, session.Claims["ec2:RoleDelivery"])
		})
	})
}
