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

// A VPC has so many peering connections and requests for some, and what has ended is listed as far as there is room.
func TestPeeringLimits(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		hub := makeVPC(t, s, alice, "10.0.0.0/16").VpcId
		ask := func(from, to *string) (*api.CreateVpcPeeringConnectionResult, error) {
			return s.CreateVpcPeeringConnection(ctx, call(alice), &api.CreateVpcPeeringConnectionRequest{VpcId: from, PeerVpcId: to})
		}
		var first *string
		for i := range mostRequests {
			made := must[api.CreateVpcPeeringConnectionResult](t)(ask(hub, makeVPC(t, s, alice, fmt.Sprintf("10.%d.0.0/16", i+1)).VpcId))
			if first == nil {
				first = made.VpcPeeringConnection.VpcPeeringConnectionId
			}
		}
		more := makeVPC(t, s, alice, "10.200.0.0/16").VpcId
		_, err := ask(hub, more)
		refused(t, "OutstandingVpcPeeringConnectionLimitExceeded", err)
		must[api.AcceptVpcPeeringConnectionResult](t)(s.AcceptVpcPeeringConnection(ctx, call(alice), &api.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: first}))
		must[api.CreateVpcPeeringConnectionResult](t)(ask(hub, more))

		for range mostEnded + 5 {
			must[api.CreateVpcPeeringConnectionResult](t)(ask(more, new("vpc-none"))) // which fails
		}
		snapshot, err := s.store.Read(ctx, alice)
		require.NoError(t, err)
		assert.Equal(t, mostEnded+mostRequests+1, snapshot.Len(ec2api.KindPeering))
	})
}
