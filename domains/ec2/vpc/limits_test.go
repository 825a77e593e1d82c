package vpc

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// Pending peering requests are limited for each VPC, and so is the number of ended connections that stay listed.
func TestPeeringLimits(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		hub := createVPC(t, s, alice, "10.0.0.0/16").VpcId
		ask := func(from, to *string) (*api.CreateVpcPeeringConnectionResult, error) {
			return s.CreateVpcPeeringConnection(ctx, call(alice), &api.CreateVpcPeeringConnectionRequest{
				VpcId:     from,
				PeerVpcId: to,
			})
		}
		var first *string
		for i := range maxPeeringRequests {
			created := must[api.CreateVpcPeeringConnectionResult](t)(ask(hub,
				createVPC(t, s, alice, fmt.Sprintf("10.%d.0.0/16", i+1)).VpcId))
			if first == nil {
				first = created.VpcPeeringConnection.VpcPeeringConnectionId
			}
		}
		more := createVPC(t, s, alice, "10.200.0.0/16").VpcId
		_, err := ask(hub, more)
		requireCode(t, "OutstandingVpcPeeringConnectionLimitExceeded", err)
		must[api.AcceptVpcPeeringConnectionResult](t)(s.AcceptVpcPeeringConnection(ctx, call(alice),
			&api.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: first}))
		must[api.CreateVpcPeeringConnectionResult](t)(ask(hub, more))

		for range maxEnded + 5 {
			must[api.CreateVpcPeeringConnectionResult](t)(ask(more, new("vpc-none"))) // which fails
		}
		snapshot, err := s.store.Read(ctx, alice)
		require.NoError(t, err)
		assert.Equal(t, maxEnded+maxPeeringRequests+1, snapshot.Len(ec2api.KindPeering))
	})
}
