package ec2

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// A resource that is identified by name, address or association ID is authorized as if identified by ID.
func TestFinds_IndirectReferences(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx := node(t, js), t.Context()
	ops := map[string]aws.Operation{}
	for _, op := range Operations(s) {
		ops[op.Name] = op
	}
	who := call(alice)
	vpc := must[api.CreateDefaultVpcResult](t)(s.CreateDefaultVpc(ctx, who, &api.CreateDefaultVpcRequest{})).Vpc
	other := createVPC(t, s, alice, "10.9.0.0/16")
	subnet := createSubnet(t, s, alice, other.VpcId, "10.9.0.0/24")
	group := must[api.CreateSecurityGroupResult](t)(s.CreateSecurityGroup(ctx, who,
		&api.CreateSecurityGroupRequest{GroupName: new("web"), Description: new("d")})).GroupId
	must[api.CreateSecurityGroupResult](t)(s.CreateSecurityGroup(ctx, who, &api.CreateSecurityGroupRequest{
		GroupName:   new("web"),
		Description: new("d"),
		VpcId:       other.VpcId,
	}))
	address := must[api.AllocateAddressResult](t)(s.AllocateAddress(ctx, who, &api.AllocateAddressRequest{}))
	table := must[api.CreateRouteTableResult](t)(s.CreateRouteTable(ctx, who,
		&api.CreateRouteTableRequest{VpcId: other.VpcId})).RouteTable.RouteTableId
	association := must[api.AssociateRouteTableResult](t)(s.AssociateRouteTable(ctx, who,
		&api.AssociateRouteTableRequest{RouteTableId: table, SubnetId: subnet})).AssociationId
	acls := must[api.DescribeNetworkAclsResult](t)(s.DescribeNetworkAcls(ctx, who, &api.DescribeNetworkAclsRequest{
		Filters: []api.Filter{{Name: new("association.subnet-id"), Values: []string{*subnet}}},
	})).NetworkAcls
	require.Len(t, acls, 1)
	var inACL *string
	for _, a := range acls[0].Associations {
		if *a.SubnetId == *subnet {
			inACL = a.NetworkAclAssociationId
		}
	}
	for _, c := range []struct {
		operation string
		in        any
		want      []string
	}{
		{api.OpDeleteSecurityGroup, &api.DeleteSecurityGroupRequest{GroupName: new("web")},
			[]string{"security-group/" + *group}},
		{api.OpDeleteSecurityGroup, &api.DeleteSecurityGroupRequest{GroupId: group},
			[]string{"security-group/" + *group}},
		{api.OpReleaseAddress, &api.ReleaseAddressRequest{PublicIp: address.PublicIp},
			[]string{"elastic-ip/" + *address.AllocationId}},
		{api.OpDisassociateRouteTable, &api.DisassociateRouteTableRequest{AssociationId: association},
			[]string{"route-table/" + *table, "subnet/" + *subnet}},
		{api.OpReplaceNetworkAclAssociation, &api.ReplaceNetworkAclAssociationRequest{
			AssociationId: inACL,
			NetworkAclId:  new("acl-1"),
		}, []string{"network-acl/acl-1", "network-acl/" + *acls[0].NetworkAclId, "subnet/" + *subnet}},
		{api.OpDisassociateVpcCidrBlock, &api.DisassociateVpcCidrBlockRequest{
			AssociationId: vpc.CidrBlockAssociationSet[0].AssociationId,
		}, []string{"vpc/" + *vpc.VpcId}},
	} {
		op := ops[c.operation]
		plan, err := op.NewPlan(who, c.in, func(_, name string, in any) (any, error) {
			return ops[name].Handler(ctx, who, in)
		})
		require.NoError(t, err, c.operation)
		got := plan.ARNs()
		for i := range got {
			got[i] = strings.TrimPrefix(got[i], "arn:aws:ec2:eu-central-1:"+alice+":")
		}
		assert.Equal(t, c.want, got, c.operation)
	}
}

// Policies are evaluated on the ARN in a Tagging API call, so no other ARN may reach the resource.
func TestTaggable_RequiresExactARN(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s := node(t, js)
	id := *createVPC(t, s, alice, "10.0.0.0/16").VpcId
	change := func(arn string) error {
		parsed, err := aws.ParseARN(arn)
		require.NoError(t, err)
		for _, k := range Taggable(s) {
			if k.Has(parsed) {
				return k.Change(t.Context(), call(alice), arn, map[string]string{"a": "b"}, nil)
			}
		}
		return nil
	}
	for _, arn := range []string{
		"arn:aws-cn:ec2:eu-central-1:" + alice + ":vpc/", "arn:aws:ec2:us-east-1:" + alice + ":vpc/",
		"arn:aws:ec2:eu-central-1::vpc/", "arn:aws:ec2:eu-central-1:" + alice + ":vpc/x/",
	} {
		requireCode(t, "InvalidVpcID.NotFound", change(arn+id))
	}
	requireCode(t, "InvalidSubnetID.NotFound", change("arn:aws:ec2:eu-central-1:"+alice+":subnet/"+id))
	require.NoError(t, change("arn:aws:ec2:eu-central-1:"+alice+":vpc/"+id))
}

func TestNeeds_FlowLogToBucket(t *testing.T) {
	operations := Operations(nil)
	i := slices.IndexFunc(operations, func(op aws.Operation) bool { return op.Name == api.OpCreateFlowLogs })
	in := &api.CreateFlowLogsRequest{
		LogDestinationType: new("s3"),
		LogDestination:     new("arn:aws:s3:::logs"),
	}
	want := aws.Permission{Action: "s3:PutObject", Resource: "arn:aws:s3:::logs/AWSLogs/000000000001/*"}
	plan, err := operations[i].NewPlan(&aws.Call{Account: "000000000001"}, in, nil)
	require.NoError(t, err)
	assert.Equal(t, []aws.Permission{want}, plan.Needs)
}
