package vpc

import (
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

// The authorization plans of VPCs, subnets, gateways, routes, peering connections, endpoints and flow logs.

func planCreateVpc(p *core.Planner, in *api.CreateVpcRequest) {
	keys := aws.Keys{}
	keys.AddString("ec2:Tenancy", in.InstanceTenancy)
	p.Create(api.ResourceTypeVpc, in.TagSpecifications, keys)
}

func planDeleteVpc(p *core.Planner, in *api.DeleteVpcRequest) {
	p.Use(in.VpcId)
}

func planAssociateVpcCidrBlock(p *core.Planner, in *api.AssociateVpcCidrBlockRequest) {
	p.Use(in.VpcId)
}

func planModifyVpcAttribute(p *core.Planner, in *api.ModifyVpcAttributeRequest) {
	attributes := p.Modify(in.VpcId)
	attributes.BoolValue("EnableDnsHostnames", in.EnableDnsHostnames)
	attributes.BoolValue("EnableDnsSupport", in.EnableDnsSupport)
	attributes.BoolValue("EnableNetworkAddressUsageMetrics", in.EnableNetworkAddressUsageMetrics)
}

func planModifyVpcTenancy(p *core.Planner, in *api.ModifyVpcTenancyRequest) {
	p.Use(in.VpcId)
}

func planDisassociateVpcCidrBlock(p *core.Planner, in *api.DisassociateVpcCidrBlockRequest) {
	p.Use(core.First(p.VPCs(core.Is("cidr-block-association.association-id", in.AssociationId))).VpcId)
	p.Use(core.First(p.VPCs(core.Is("ipv6-cidr-block-association.association-id", in.AssociationId))).VpcId)
}

func planCreateDefaultVpc(p *core.Planner, _ *api.CreateDefaultVpcRequest) {
	p.Create(api.ResourceTypeVpc, nil, nil)
}

func planCreateDefaultSubnet(p *core.Planner, in *api.CreateDefaultSubnetRequest) {
	p.Create(api.ResourceTypeSubnet, nil, p.Located(nil, nil, in.AvailabilityZone))
}

func planCreateSubnet(p *core.Planner, in *api.CreateSubnetRequest) {
	p.Use(in.VpcId)
	p.Create(api.ResourceTypeSubnet, in.TagSpecifications, p.Located(in.VpcId, nil, in.AvailabilityZone))
}

func planDeleteSubnet(p *core.Planner, in *api.DeleteSubnetRequest) {
	p.Use(in.SubnetId)
}

func planAssociateSubnetCidrBlock(p *core.Planner, in *api.AssociateSubnetCidrBlockRequest) {
	p.Use(in.SubnetId)
}

func planCreateSubnetCidrReservation(p *core.Planner, in *api.CreateSubnetCidrReservationRequest) {
	p.Use(in.SubnetId)
	p.Create(api.ResourceTypeSubnetCidrReservation, in.TagSpecifications, p.Located(nil, in.SubnetId, nil))
}

func planDeleteSubnetCidrReservation(p *core.Planner, in *api.DeleteSubnetCidrReservationRequest) {
	p.Use(in.SubnetCidrReservationId)
}

func planModifySubnetAttribute(p *core.Planner, in *api.ModifySubnetAttributeRequest) {
	attributes := p.Modify(in.SubnetId)
	attributes.BoolValue("MapPublicIpOnLaunch", in.MapPublicIpOnLaunch)
	attributes.BoolValue("AssignIpv6AddressOnCreation", in.AssignIpv6AddressOnCreation)
	attributes.BoolValue("EnableDns64", in.EnableDns64)
	attributes.BoolValue("EnableResourceNameDnsARecordOnLaunch", in.EnableResourceNameDnsARecordOnLaunch)
	attributes.BoolValue("EnableResourceNameDnsAAAARecordOnLaunch", in.EnableResourceNameDnsAAAARecordOnLaunch)
}

func planDisassociateSubnetCidrBlock(p *core.Planner, in *api.DisassociateSubnetCidrBlockRequest) {
	p.Use(core.First(p.Subnets(core.Is("ipv6-cidr-block-association.association-id", in.AssociationId))).SubnetId)
}

func planCreateDhcpOptions(p *core.Planner, in *api.CreateDhcpOptionsRequest) {
	p.Create(api.ResourceTypeDhcpOptions, in.TagSpecifications, nil)
}

func planDeleteDhcpOptions(p *core.Planner, in *api.DeleteDhcpOptionsRequest) {
	p.Use(in.DhcpOptionsId)
}

func planAssociateDhcpOptions(p *core.Planner, in *api.AssociateDhcpOptionsRequest) {
	p.Use(in.DhcpOptionsId)
	p.Use(in.VpcId)
}

func planCreateInternetGateway(p *core.Planner, in *api.CreateInternetGatewayRequest) {
	p.Create(api.ResourceTypeInternetGateway, in.TagSpecifications, nil)
}

func planAttachInternetGateway(p *core.Planner, in *api.AttachInternetGatewayRequest) {
	p.Use(in.InternetGatewayId)
	p.Use(in.VpcId)
}

func planDetachInternetGateway(p *core.Planner, in *api.DetachInternetGatewayRequest) {
	p.Use(in.InternetGatewayId)
	p.Use(in.VpcId)
}

func planDeleteInternetGateway(p *core.Planner, in *api.DeleteInternetGatewayRequest) {
	p.Use(in.InternetGatewayId)
}

func planCreateEgressOnlyInternetGateway(p *core.Planner, in *api.CreateEgressOnlyInternetGatewayRequest) {
	p.Use(in.VpcId)
	p.Create(api.ResourceTypeEgressOnlyInternetGateway, in.TagSpecifications, p.Located(in.VpcId, nil, nil))
}

func planDeleteEgressOnlyInternetGateway(p *core.Planner, in *api.DeleteEgressOnlyInternetGatewayRequest) {
	p.Use(in.EgressOnlyInternetGatewayId)
}

func planCreateRouteTable(p *core.Planner, in *api.CreateRouteTableRequest) {
	p.Use(in.VpcId)
	p.Create(api.ResourceTypeRouteTable, in.TagSpecifications, p.Located(in.VpcId, nil, nil))
}

func planDeleteRouteTable(p *core.Planner, in *api.DeleteRouteTableRequest) {
	p.Use(in.RouteTableId)
}

func planAssociateRouteTable(p *core.Planner, in *api.AssociateRouteTableRequest) {
	p.Use(in.RouteTableId)
	p.Use(in.SubnetId)
}

func planDisassociateRouteTable(p *core.Planner, in *api.DisassociateRouteTableRequest) {
	useRouteAssociation(p, in.AssociationId)
}

func planReplaceRouteTableAssociation(p *core.Planner, in *api.ReplaceRouteTableAssociationRequest) {
	p.Use(in.RouteTableId)
	useRouteAssociation(p, in.AssociationId)
}

func useRouteAssociation(p *core.Planner, id *string) {
	table := core.First(p.RouteTables(core.Is("association.route-table-association-id", id)))
	p.Use(table.RouteTableId)
}

func planCreateRoute(p *core.Planner, in *api.CreateRouteRequest) {
	p.Use(in.RouteTableId)
	p.Use(in.DestinationPrefixListId)
	p.Use(in.GatewayId)
	p.Use(in.EgressOnlyInternetGatewayId)
	p.Use(in.NatGatewayId)
	p.Use(in.NetworkInterfaceId)
	p.Use(in.InstanceId)
	p.Use(in.VpcPeeringConnectionId)
}

func planReplaceRoute(p *core.Planner, in *api.ReplaceRouteRequest) {
	p.Use(in.RouteTableId)
	p.Use(in.DestinationPrefixListId)
	p.Use(in.GatewayId)
	p.Use(in.EgressOnlyInternetGatewayId)
	p.Use(in.NatGatewayId)
	p.Use(in.NetworkInterfaceId)
	p.Use(in.InstanceId)
	p.Use(in.VpcPeeringConnectionId)
}

func planDeleteRoute(p *core.Planner, in *api.DeleteRouteRequest) {
	p.Use(in.RouteTableId)
	p.Use(in.DestinationPrefixListId)
}

func planCreateNatGateway(p *core.Planner, in *api.CreateNatGatewayRequest) {
	p.Use(in.AllocationId)
	p.Use(in.SubnetId)
	p.Create(api.ResourceTypeNatgateway, in.TagSpecifications, p.Located(nil, in.SubnetId, nil))
}

func planDeleteNatGateway(p *core.Planner, in *api.DeleteNatGatewayRequest) {
	p.Use(in.NatGatewayId)
}

func planCreateVpcPeeringConnection(p *core.Planner, in *api.CreateVpcPeeringConnectionRequest) {
	p.Use(in.VpcId)
	p.Use(in.PeerVpcId)
	keys := p.Located(in.VpcId, nil, nil)
	keys.Add("ec2:AccepterVpc", p.ARN(api.ResourceTypeVpc, in.PeerVpcId))
	p.Create(api.ResourceTypeVpcPeeringConnection, in.TagSpecifications, keys)
}

func planAcceptVpcPeeringConnection(p *core.Planner, in *api.AcceptVpcPeeringConnectionRequest) {
	p.Use(in.VpcPeeringConnectionId)
}

func planRejectVpcPeeringConnection(p *core.Planner, in *api.RejectVpcPeeringConnectionRequest) {
	p.Use(in.VpcPeeringConnectionId)
}

func planDeleteVpcPeeringConnection(p *core.Planner, in *api.DeleteVpcPeeringConnectionRequest) {
	p.Use(in.VpcPeeringConnectionId)
}

func planModifyVpcPeeringConnectionOptions(p *core.Planner, in *api.ModifyVpcPeeringConnectionOptionsRequest) {
	p.Use(in.VpcPeeringConnectionId)
}

func planCreateManagedPrefixList(p *core.Planner, in *api.CreateManagedPrefixListRequest) {
	p.Create(api.ResourceTypePrefixList, in.TagSpecifications, nil)
}

func planModifyManagedPrefixList(p *core.Planner, in *api.ModifyManagedPrefixListRequest) {
	p.Use(in.PrefixListId)
}

func planRestoreManagedPrefixListVersion(p *core.Planner, in *api.RestoreManagedPrefixListVersionRequest) {
	p.Use(in.PrefixListId)
}

func planDeleteManagedPrefixList(p *core.Planner, in *api.DeleteManagedPrefixListRequest) {
	p.Use(in.PrefixListId)
}

func planCreateVpcEndpoint(p *core.Planner, in *api.CreateVpcEndpointRequest) {
	p.Use(in.VpcId)
	p.UseAll(in.RouteTableIds, in.SecurityGroupIds, in.SubnetIds)
	p.Create(api.ResourceTypeVpcEndpoint, in.TagSpecifications, p.Located(in.VpcId, nil, nil))
}

func planModifyVpcEndpoint(p *core.Planner, in *api.ModifyVpcEndpointRequest) {
	p.Use(in.VpcEndpointId)
	p.UseAll(in.AddRouteTableIds, in.AddSecurityGroupIds, in.AddSubnetIds)
	p.UseAll(in.RemoveRouteTableIds, in.RemoveSecurityGroupIds, in.RemoveSubnetIds)
}

func planDeleteVpcEndpoints(p *core.Planner, in *api.DeleteVpcEndpointsRequest) {
	p.UseAll(in.VpcEndpointIds)
}

func planCreateFlowLogs(p *core.Planner, in *api.CreateFlowLogsRequest) {
	p.UseAll(in.ResourceIds)
	p.Create(api.ResourceTypeVpcFlowLog, in.TagSpecifications, nil)
	p.Needs = append(p.Needs, FlowLogNeeds(p.Call, in)...)
	p.Passes = flowLogPasses(p.Call, in)
}

func planDeleteFlowLogs(p *core.Planner, in *api.DeleteFlowLogsRequest) {
	p.UseAll(in.FlowLogIds)
}
