package core

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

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
	if p.stored == nil {
		p.stored = map[string]aws.Keys{}
	}
	byType := map[string][]string{}
	for _, arn := range arns {
		if p.stored[arn] != nil { // a repeated target
			continue
		}
		typ, id := SplitARN(arn)
		byType[typ] = append(byType[typ], id)
	}
	reader := &Planner{Plan: p.Plan} // an incomplete plan is decided too, so its error must not stop these lookups
	for typ, ids := range byType {
		for some := range slices.Chunk(ids, maxFilterValues) {
			for id, keys := range reader.readKeys(typ, some) {
				arn := ARN(p.Call, typ, id)
				p.dropUnlisted(arn, keys)
				p.stored[arn] = keys
			}
		}
	}
	return p.stored, reader.Err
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
			keys := p.InVPC(subnet.VpcId)
			keys.AddString("ec2:AvailabilityZone", subnet.AvailabilityZone)
			keys.AddString("ec2:AvailabilityZoneId", subnet.AvailabilityZoneId)
			found[*subnet.SubnetId] = keys
		}
	case api.ResourceTypeSecurityGroup:
		for _, group := range p.SecurityGroups(OneOf("group-id", ids...)) {
			found[*group.GroupId] = p.InVPC(group.VpcId)
		}
	case api.ResourceTypeRouteTable:
		for _, table := range p.RouteTables(byID) {
			found[*table.RouteTableId] = p.InVPC(table.VpcId)
		}
	case api.ResourceTypeNetworkAcl:
		for _, acl := range p.NetworkACLs(byID) {
			found[*acl.NetworkAclId] = p.InVPC(acl.VpcId)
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
	case api.ResourceTypeSnapshot:
		for _, snapshot := range p.Snapshots(byID) {
			found[*snapshot.SnapshotId] = p.SnapshotKeys(snapshot)
		}
	case api.ResourceTypeImage:
		for _, image := range p.Images(byID) {
			found[*image.ImageId] = imageKeys(image)
		}
	case api.ResourceTypeVpcPeeringConnection:
		for _, peering := range p.Peerings(byID) {
			found[*peering.VpcPeeringConnectionId] = p.PeeringKeys(*peering.RequesterVpcInfo, *peering.AccepterVpcInfo)
		}
	case api.ResourceTypeVpcEndpoint:
		for _, endpoint := range p.Endpoints(byID) {
			found[*endpoint.VpcEndpointId] = p.EndpointKeys(endpoint.ServiceName)
		}
	}
	return found
}

// InVPC returns the keys of a new or existing resource in a VPC.
func (p *Planner) InVPC(id *string) aws.Keys {
	keys := aws.Keys{}
	keys.Add("ec2:Vpc", p.ARN(api.ResourceTypeVpc, id))
	return keys
}

// InSubnet returns the keys of a new resource in a subnet.
func (p *Planner) InSubnet(id *string) aws.Keys {
	keys := aws.Keys{}
	keys.Add("ec2:Subnet", p.ARN(api.ResourceTypeSubnet, id))
	return keys
}

// InterfaceKeys returns the keys of a new or existing network interface.
func (p *Planner) InterfaceKeys(vpc, subnet, zone *string) aws.Keys {
	keys := p.InVPC(vpc)
	keys.Add("ec2:Subnet", p.ARN(api.ResourceTypeSubnet, subnet))
	keys.AddString("ec2:AvailabilityZone", zone)
	return keys
}

// InstanceKeys returns the keys of a new or existing instance.
func InstanceKeys(call *aws.Call, i api.Instance) aws.Keys {
	place := resource.Value(i.Placement)
	metadata := resource.Value(i.MetadataOptions)
	keys := aws.Keys{}
	keys.AddString("ec2:InstanceType", i.InstanceType)
	keys.Add("ec2:InstanceMarketType", cmp.Or(resource.Value(i.InstanceLifecycle), "on-demand"))
	keys.Add("ec2:RootDeviceType", api.DeviceTypeEbs)
	keys.Add("ec2:Tenancy", api.TenancyDefault)
	keys.AddString("ec2:AvailabilityZone", place.AvailabilityZone)
	keys.AddString("ec2:AvailabilityZoneId", place.AvailabilityZoneId)
	keys.Add("ec2:EbsOptimized", strconv.FormatBool(resource.Value(i.EbsOptimized)))
	keys.AddString("ec2:InstanceProfile", resource.Value(i.IamInstanceProfile).Arn)
	keys.AddString("ec2:MetadataHttpEndpoint", metadata.HttpEndpoint)
	keys.AddString("ec2:MetadataHttpTokens", metadata.HttpTokens)
	keys.AddInt32("ec2:MetadataHttpPutResponseHopLimit", metadata.HttpPutResponseHopLimit)
	keys.AddString("ec2:InstanceMetadataTags", metadata.InstanceMetadataTags)
	recovery := resource.Value(i.MaintenanceOptions).AutoRecovery
	keys.Add("ec2:InstanceAutoRecovery", cmp.Or(resource.Value(recovery), "default"))
	weighting := resource.Value(i.NetworkPerformanceOptions).BandwidthWeighting
	keys.Add("ec2:InstanceBandwidthWeighting", cmp.Or(resource.Value(weighting), "default"))
	if group := resource.Value(place.GroupName); group != "" {
		keys.Add("ec2:PlacementGroup", ARN(call, api.ResourceTypePlacementGroup, group))
	}
	return keys
}

// VolumeKeys returns the keys of a new or existing volume.
func (p *Planner) VolumeKeys(v api.Volume) aws.Keys {
	keys := aws.Keys{}
	keys.AddString("ec2:AvailabilityZone", v.AvailabilityZone)
	keys.AddString("ec2:AvailabilityZoneId", v.AvailabilityZoneId)
	keys.AddBool("ec2:Encrypted", v.Encrypted)
	keys.AddString("ec2:VolumeType", v.VolumeType)
	keys.AddInt32("ec2:VolumeSize", v.Size)
	keys.AddInt32("ec2:VolumeIops", v.Iops)
	keys.AddInt32("ec2:VolumeThroughput", v.Throughput)
	keys.AddInt32("ec2:VolumeInitializationRate", v.VolumeInitializationRate)
	keys.Add("ec2:ParentSnapshot", p.ARN(api.ResourceTypeSnapshot, v.SnapshotId))
	return keys
}

// SnapshotKeys returns the keys of a new or existing snapshot.
func (p *Planner) SnapshotKeys(s api.Snapshot) aws.Keys {
	keys := aws.Keys{}
	keys.AddString("ec2:Owner", cmp.Or(s.OwnerAlias, s.OwnerId))
	keys.AddBool("ec2:Encrypted", s.Encrypted)
	keys.AddInt32("ec2:VolumeSize", s.VolumeSize)
	keys.Add("ec2:ParentVolume", p.ownedARN(s.OwnerId, api.ResourceTypeVolume, s.VolumeId))
	keys.AddString("ec2:SnapshotTime", KeyTime(s.StartTime))
	return keys
}

func imageKeys(image api.Image) aws.Keys {
	keys := aws.Keys{}
	keys.AddString("ec2:Owner", cmp.Or(image.ImageOwnerAlias, image.OwnerId))
	keys.AddBool("ec2:Public", image.Public)
	keys.AddString("ec2:ImageType", image.ImageType)
	keys.AddString("ec2:RootDeviceType", image.RootDeviceType)
	return keys
}

// PeeringKeys returns the keys of a new or existing peering connection.
func (p *Planner) PeeringKeys(requester, accepter api.VpcPeeringConnectionVpcInfo) aws.Keys {
	keys := aws.Keys{}
	keys.Add("ec2:RequesterVpc", p.ownedARN(requester.OwnerId, api.ResourceTypeVpc, requester.VpcId))
	keys.Add("ec2:AccepterVpc", p.ownedARN(accepter.OwnerId, api.ResourceTypeVpc, accepter.VpcId))
	return keys
}

// EndpointKeys returns the keys of a new or existing VPC endpoint.
func (p *Planner) EndpointKeys(service *string) aws.Keys {
	keys := aws.Keys{"ec2:VpceServiceRegion": {p.Call.Region}}
	keys.AddString("ec2:VpceServiceName", service)
	return keys
}

// ownedARN is ARN for a resource that may belong to another account. A nil owner is the caller.
func (p *Planner) ownedARN(owner *string, typ string, id *string) string {
	if owner == nil || id == nil {
		return p.ARN(typ, id)
	}
	return Region{Name: p.Call.Region}.ARN(*owner, typ, *id)
}

// KeyTime formats an optional time as the value of a condition key.
func KeyTime(t *time.Time) *string {
	if t == nil {
		return nil
	}
	return new(t.UTC().Format(time.RFC3339))
}
