package core

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// idKey returns the condition key that holds the ID of a resource type, or "".
func idKey(typ string) string {
	switch typ {
	case api.ResourceTypeInstance:
		return "ec2:InstanceID"
	case api.ResourceTypeKeyPair:
		return "ec2:KeyPairName"
	case api.ResourceTypePlacementGroup:
		return "ec2:PlacementGroupName"
	case api.ResourceTypeVpc:
		return "ec2:VpcID"
	case api.ResourceTypeSubnet:
		return "ec2:SubnetID"
	case api.ResourceTypeVolume:
		return "ec2:VolumeID"
	case api.ResourceTypeSnapshot:
		return "ec2:SnapshotID"
	case api.ResourceTypeImage:
		return "ec2:ImageID"
	case api.ResourceTypeSecurityGroup:
		return "ec2:SecurityGroupID"
	case api.ResourceTypeRouteTable:
		return "ec2:RouteTableID"
	case api.ResourceTypeNetworkAcl:
		return "ec2:NetworkAclID"
	case api.ResourceTypeInternetGateway:
		return "ec2:InternetGatewayID"
	case api.ResourceTypeNetworkInterface:
		return "ec2:NetworkInterfaceID"
	case api.ResourceTypeElasticIp:
		return "ec2:AllocationId"
	case api.ResourceTypeDhcpOptions:
		return "ec2:DhcpOptionsID"
	case api.ResourceTypeVpcPeeringConnection:
		return "ec2:VpcPeeringConnectionID"
	}
	return ""
}

// SplitARN returns the type and the ID in the ARN of one of EC2's resources, and empty strings for any other text.
func SplitARN(text string) (typ, id string) {
	if !strings.HasPrefix(text, "arn:") {
		return "", ""
	}
	if arn, err := aws.ParseARN(text); err == nil && arn.Service == api.Service {
		typ, id, _ = strings.Cut(arn.Resource, "/")
	}
	return typ, id
}

// storedKeys implements aws.Plan.StoredKeys.
func (p *Planner) storedKeys(arns []string) (map[string]aws.Keys, error) {
	stored := map[string]aws.Keys{}
	byType := map[string][]string{}
	for _, arn := range arns {
		typ, id := SplitARN(arn)
		byType[typ] = append(byType[typ], id)
	}
	reader := &Planner{Plan: p.Plan} // an incomplete plan is decided too, so its error must not stop these lookups
	for typ, ids := range byType {
		for some := range slices.Chunk(ids, maxFilterValues) {
			for id, keys := range reader.readKeys(typ, some) {
				stored[ARN(p.Call, typ, id)] = keys
			}
		}
	}
	return stored, reader.Err
}

// readKeys returns the keys of existing resources of one type, by ID.
func (p *Planner) readKeys(typ string, ids []string) map[string]aws.Keys {
	found := map[string]aws.Keys{}
	byID := OneOf(typ+"-id", ids...)
	switch typ {
	case api.ResourceTypeVpc:
		for _, vpc := range p.VPCs(byID) {
			found[*vpc.VpcId] = aws.Keys{"ec2:Tenancy": {*vpc.InstanceTenancy}}
		}
	case api.ResourceTypeSubnet:
		for _, subnet := range p.Subnets(byID) {
			keys := p.inVPC(subnet.VpcId)
			keys.AddString("ec2:AvailabilityZone", subnet.AvailabilityZone)
			found[*subnet.SubnetId] = keys
		}
	case api.ResourceTypeSecurityGroup:
		for _, group := range p.SecurityGroups(OneOf("group-id", ids...)) {
			found[*group.GroupId] = p.inVPC(group.VpcId)
		}
	case api.ResourceTypeRouteTable:
		for _, table := range p.RouteTables(byID) {
			found[*table.RouteTableId] = p.inVPC(table.VpcId)
		}
	case api.ResourceTypeNetworkAcl:
		for _, acl := range p.NetworkACLs(byID) {
			found[*acl.NetworkAclId] = p.inVPC(acl.VpcId)
		}
	case api.ResourceTypeNetworkInterface:
		for _, eni := range p.Interfaces(byID) {
			found[*eni.NetworkInterfaceId] = p.InterfaceKeys(eni.VpcId, eni.SubnetId, eni.AvailabilityZone)
		}
	case api.ResourceTypeElasticIp:
		for _, a := range p.Addresses(OneOf("allocation-id", ids...)) {
			found[*a.AllocationId] = aws.Keys{"ec2:Domain": {*a.Domain}, "ec2:PublicIpAddress": {*a.PublicIp}}
		}
	case api.ResourceTypeInstance:
		for _, instance := range p.Instances(api.DescribeInstancesRequest{Filters: []api.Filter{byID}}) {
			found[*instance.InstanceId] = InstanceKeys(p.Call, instance)
		}
	case api.ResourceTypeVolume:
		for _, volume := range p.Volumes(byID) {
			found[*volume.VolumeId] = p.VolumeKeys(volume)
		}
	}
	return found
}

func (p *Planner) inVPC(id *string) aws.Keys {
	keys := aws.Keys{}
	keys.Add("ec2:Vpc", p.ARN(api.ResourceTypeVpc, id))
	return keys
}

// InterfaceKeys returns the keys of a new or existing network interface.
func (p *Planner) InterfaceKeys(vpc, subnet, zone *string) aws.Keys {
	keys := p.inVPC(vpc)
	keys.Add("ec2:Subnet", p.ARN(api.ResourceTypeSubnet, subnet))
	keys.AddString("ec2:AvailabilityZone", zone)
	return keys
}

// InstanceKeys returns the keys of a new or existing instance.
func InstanceKeys(_ *aws.Call, i api.Instance) aws.Keys {
	place := resource.Value(i.Placement)
	metadata := resource.Value(i.MetadataOptions)
	keys := aws.Keys{}
	keys.AddString("ec2:InstanceType", i.InstanceType)
	keys.Add("ec2:InstanceMarketType", cmp.Or(resource.Value(i.InstanceLifecycle), "on-demand"))
	keys.Add("ec2:RootDeviceType", api.DeviceTypeEbs)
	keys.Add("ec2:Tenancy", api.TenancyDefault)
	keys.AddString("ec2:AvailabilityZone", place.AvailabilityZone)
	keys.Add("ec2:EbsOptimized", strconv.FormatBool(resource.Value(i.EbsOptimized)))
	keys.AddString("ec2:InstanceProfile", resource.Value(i.IamInstanceProfile).Arn)
	keys.AddString("ec2:MetadataHttpEndpoint", metadata.HttpEndpoint)
	keys.AddString("ec2:MetadataHttpTokens", metadata.HttpTokens)
	keys.AddInt32("ec2:MetadataHttpPutResponseHopLimit", metadata.HttpPutResponseHopLimit)
	keys.AddString("ec2:InstanceMetadataTags", metadata.InstanceMetadataTags)
	return keys
}

// VolumeKeys returns the keys of a new or existing volume.
func (p *Planner) VolumeKeys(v api.Volume) aws.Keys {
	keys := aws.Keys{}
	keys.AddString("ec2:AvailabilityZone", v.AvailabilityZone)
	keys.AddBool("ec2:Encrypted", v.Encrypted)
	keys.AddString("ec2:VolumeType", v.VolumeType)
	return keys
}
