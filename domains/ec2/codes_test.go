package ec2

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// Terraform and the SDKs' waiters recognize a deleted resource by its error code. AWS's code depends on the operation:
// it differs for a NAT gateway as a route target, and for a security group on an interface.
func TestErrorCodes_MissingResources(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		vpc := createVPC(t, s, alice, "10.0.0.0/16").VpcId
		subnet := *createSubnet(t, s, alice, vpc, "10.0.0.0/24")
		snapshot, err := s.store.Read(t.Context(), alice)
		require.NoError(t, err)
		route := `{"RouteTableId":"` + records.Find[ec2api.VPC](snapshot, *vpc).MainRouteTable +
			`","DestinationCidrBlock":"0.0.0.0/0",`
		for _, c := range [][3]string{
			{"DeleteVpc", `{"VpcId":"vpc-00000000"}`, "InvalidVpcID.NotFound"},
			{"DeleteVpc", `{"VpcId":"vpc-0"}`, "InvalidVpcID.Malformed"},
			{"DeleteSubnet", `{"SubnetId":"subnet-00000000"}`, "InvalidSubnetID.NotFound"},
			{"DeleteSubnet", `{"SubnetId":"` + *vpc + `"}`, "InvalidSubnetID.Malformed"},
			{"DeleteSubnetCidrReservation", `{"SubnetCidrReservationId":"scr-00000000"}`,
				"InvalidSubnetCidrReservationID.NotFound"},
			{"DeleteInternetGateway", `{"InternetGatewayId":"igw-00000000"}`, "InvalidInternetGatewayID.NotFound"},
			{"DeleteEgressOnlyInternetGateway", `{"EgressOnlyInternetGatewayId":"eigw-00000000"}`,
				"InvalidGatewayID.NotFound"},
			{"DeleteRouteTable", `{"RouteTableId":"rtb-00000000"}`, "InvalidRouteTableID.NotFound"},
			{"DisassociateRouteTable", `{"AssociationId":"rtbassoc-00000000"}`, "InvalidAssociationID.NotFound"},
			{"DeleteRoute", strings.TrimSuffix(route, ",") + "}", "InvalidRoute.NotFound"},
			{"CreateRoute", route + `"GatewayId":"igw-00000000"}`, "InvalidGatewayID.NotFound"},
			{"CreateRoute", route + `"NatGatewayId":"nat-00000000"}`, "InvalidNatGatewayID.NotFound"},
			{"CreateRoute", route + `"NetworkInterfaceId":"eni-00000000"}`, "InvalidNetworkInterfaceID.NotFound"},
			{"CreateRoute", route + `"InstanceId":"i-00000000"}`, "InvalidInstanceID.NotFound"},
			{"CreateRoute", route + `"VpcPeeringConnectionId":"pcx-00000000"}`,
				"InvalidVpcPeeringConnectionID.NotFound"},
			{"DeleteSecurityGroup", `{"GroupId":"sg-00000000"}`, "InvalidGroup.NotFound"},
			{"DeleteSecurityGroup", `{"GroupId":"web"}`, "InvalidGroupId.Malformed"},
			{"DeleteSecurityGroup", `{"GroupName":"web"}`, "InvalidGroup.NotFound"},
			{"CreateNetworkInterface", `{"SubnetId":"` + subnet + `","Groups":["sg-00000000"]}`,
				"InvalidSecurityGroupID.NotFound"},
			{"CreateNetworkInterface", `{"SubnetId":"` + subnet + `","Groups":["web"]}`, "InvalidGroupId.Malformed"},
			{"DescribeSecurityGroupRules", `{"SecurityGroupRuleIds":["sgr-00000000"]}`,
				"InvalidSecurityGroupRuleId.NotFound"},
			{"DescribeSecurityGroupRules", `{"SecurityGroupRuleIds":["sg-00000000"]}`,
				"InvalidSecurityGroupRuleId.Malformed"},
			{"DeleteNetworkAcl", `{"NetworkAclId":"acl-00000000"}`, "InvalidNetworkAclID.NotFound"},
			{"DeleteDhcpOptions", `{"DhcpOptionsId":"dopt-00000000"}`, "InvalidDhcpOptionID.NotFound"},
			{"DeleteNetworkInterface", `{"NetworkInterfaceId":"eni-00000000"}`, "InvalidNetworkInterfaceID.NotFound"},
			{"DetachNetworkInterface", `{"AttachmentId":"eni-attach-00000000"}`, "InvalidAttachmentID.NotFound"},
			{"ReleaseAddress", `{"AllocationId":"eipalloc-00000000"}`, "InvalidAllocationID.NotFound"},
			{"ReleaseAddress", `{"PublicIp":"203.0.113.9"}`, "InvalidAddress.NotFound"},
			{"DisassociateAddress", `{"AssociationId":"eipassoc-00000000"}`, "InvalidAssociationID.NotFound"},
			{"DescribeNatGateways", `{"NatGatewayIds":["nat-00000000"]}`, "NatGatewayNotFound"},
			{"DeleteNatGateway", `{"NatGatewayId":"nat-00000000"}`, "NatGatewayNotFound"},
			{"DeleteNatGateway", `{"NatGatewayId":"natty"}`, "NatGatewayMalformed"},
			{"DeleteVpcPeeringConnection", `{"VpcPeeringConnectionId":"pcx-00000000"}`,
				"InvalidVpcPeeringConnectionID.NotFound"},
			{"DeleteManagedPrefixList", `{"PrefixListId":"pl-00000000"}`, "InvalidPrefixListID.NotFound"},
			{"DescribeVpcEndpoints", `{"VpcEndpointIds":["vpce-00000000"]}`, "InvalidVpcEndpointId.NotFound"},
			{"DescribeFlowLogs", `{"FlowLogIds":["fl-00000000"]}`, "InvalidFlowLogId.NotFound"},
			{"DisassociateVpcCidrBlock", `{"AssociationId":"vpc-cidr-assoc-00000000"}`,
				"InvalidVpcCidrBlockAssociationID.NotFound"},
			{"CreateTags", `{"Resources":["vpc-00000000"],"Tags":[{"Key":"k"}]}`, "InvalidVpcID.NotFound"},
			{"CreateTags", `{"Resources":["web"],"Tags":[{"Key":"k"}]}`, "InvalidID"},
			{"DescribeInstances", `{"InstanceIds":["i-0"]}`, "InvalidInstanceID.Malformed"},
		} {
			_, err := invoke(t, s, c[0], c[1])
			requireCode(t, c[2], err)
		}
		gone, err := invoke(t, s, "DeleteVpcEndpoints", `{"VpcEndpointIds":["vpce-00000000"]}`)
		require.NoError(t, err)
		assert.Contains(t, gone, `"InvalidVpcEndpoint.NotFound"`)

		failed, err := s.CreateVpcPeeringConnection(t.Context(), call(alice), &api.CreateVpcPeeringConnectionRequest{
			VpcId:     vpc,
			PeerVpcId: new("vpc-00000000"),
		})
		require.NoError(t, err)
		_, err = invoke(t, s, "DeleteVpcPeeringConnection",
			`{"VpcPeeringConnectionId":"`+*failed.VpcPeeringConnection.VpcPeeringConnectionId+`"}`)
		requireCode(t, "InvalidStateTransition", err)
		assert.ErrorContains(t, err, "from failed to deleting", "by which Terraform knows it")
	})
}

// Every Describe operation supports the filters that AWS documents. Each line of testdata/filters.txt has an operation
// and its filters.
func TestDocumentedFilters(t *testing.T) {
	text, err := os.ReadFile("testdata/filters.txt")
	require.NoError(t, err)
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		vpc := *createVPC(t, s, alice, "10.0.0.0/16").VpcId
		for line := range strings.Lines(string(text)) {
			operation, names, _ := strings.Cut(strings.TrimSpace(line), " ")
			for _, name := range append(strings.Fields(names), "tag:a") {
				if name == "tag:a" && !strings.Contains(names, "tag-key") {
					continue
				}
				filter := fmt.Sprintf(`[{"Name":%q,"Values":["x"]}]`, name)
				_, err := invoke(t, s, operation,
					fmt.Sprintf(`{"VpcId":%q,"Filter":%s,"Filters":%s}`, vpc, filter, filter))
				assert.NoError(t, err, "%s %s", operation, name)
			}
		}
	})
}
