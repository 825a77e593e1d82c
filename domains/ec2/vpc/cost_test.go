package vpc

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestAssignPrivateIpAddresses_TooManyReassignments(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		create := &api.CreateNetworkInterfaceRequest{
			SubnetId: createSubnet(t, s, alice, createVPC(t, s, alice, "10.0.0.0/16").VpcId, "10.0.0.0/20"),
		}
		own := must[api.CreateNetworkInterfaceResult](t)(s.CreateNetworkInterface(t.Context(), call(alice), create))
		create.SecondaryPrivateIpAddressCount = new(int32(40))
		must[api.CreateNetworkInterfaceResult](t)(s.CreateNetworkInterface(t.Context(), call(alice), create))
		in := &api.AssignPrivateIpAddressesRequest{
			NetworkInterfaceId: own.NetworkInterface.NetworkInterfaceId,
			AllowReassignment:  new(true),
			PrivateIpAddresses: slices.Repeat([]string{"10.0.99.1"}, 9000),
		}
		allocations := testing.AllocsPerRun(1, func() {
			_, err := s.AssignPrivateIpAddresses(t.Context(), call(alice), in)
			requireCode(t, "PrivateIpAddressLimitExceeded", err)
		})
		require.Less(t, allocations, 9000*10.0, "the other interface is not searched for every address")
	})
}

func TestDescribeSecurityGroupReferences_ListsPeeredGroupOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		var vpcs, groups []*string
		for _, cidr := range []string{"10.0.0.0/16", "10.1.0.0/16"} {
			vpc := createVPC(t, s, alice, cidr).VpcId
			group := must[api.CreateSecurityGroupResult](t)(s.CreateSecurityGroup(ctx, call(alice),
				&api.CreateSecurityGroupRequest{VpcId: vpc, GroupName: new("web"), Description: new("web")}))
			vpcs = append(vpcs, vpc)
			groups = append(groups, group.GroupId)
		}
		peering := must[api.CreateVpcPeeringConnectionResult](t)(s.CreateVpcPeeringConnection(ctx, call(alice),
			&api.CreateVpcPeeringConnectionRequest{VpcId: vpcs[0], PeerVpcId: vpcs[1]})).VpcPeeringConnection
		must[api.AcceptVpcPeeringConnectionResult](t)(s.AcceptVpcPeeringConnection(ctx, call(alice),
			&api.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: peering.VpcPeeringConnectionId}))
		source := []api.UserIdGroupPair{{GroupId: groups[0]}}
		rules := []api.IpPermission{
			{IpProtocol: new("50"), UserIdGroupPairs: source},
			{IpProtocol: new("51"), UserIdGroupPairs: source},
		}
		for _, group := range groups {
			_, err := s.AuthorizeSecurityGroupIngress(ctx, call(alice),
				&api.AuthorizeSecurityGroupIngressRequest{GroupId: group, IpPermissions: rules})
			require.NoError(t, err)
		}
		out, err := s.DescribeSecurityGroupReferences(ctx, call(alice),
			&api.DescribeSecurityGroupReferencesRequest{GroupId: []string{*groups[0], *groups[1]}})
		require.NoError(t, err)
		require.Equal(t, []api.SecurityGroupReference{{
			GroupId: groups[0], ReferencingVpcId: vpcs[1], VpcPeeringConnectionId: peering.VpcPeeringConnectionId,
		}}, out.SecurityGroupReferenceSet)
	})
}
