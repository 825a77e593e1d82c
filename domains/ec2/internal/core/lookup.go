package core

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Lookups use filters where they can, so that an unknown ID is no error here and the call's own handler reports it.

// Describe returns the response of one of EC2's read-only operations, or an empty one after an error.
func Describe[Out any](p *Planner, operation string, in any) *Out {
	if p.Err == nil {
		var out any
		if out, p.Err = p.Lookup(api.Service, operation, in); p.Err == nil {
			return out.(*Out)
		}
	}
	return new(Out)
}

// LookupOptional returns the response of a read-only operation, or nil if the service rejects the request.
func (p *Planner) LookupOptional(service, operation string, in any) any {
	out, err := p.Lookup(service, operation, in)
	if err == nil {
		return out
	}
	if rejected, ok := errors.AsType[*aws.Error](err); !ok || rejected.Status >= http.StatusInternalServerError {
		p.Fail(err)
	}
	return nil
}

var filterEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`)

// OneOf returns a filter that matches exactly the given values.
func OneOf(name string, values ...string) api.Filter {
	filter := api.Filter{Name: &name}
	for _, value := range values {
		filter.Values = append(filter.Values, filterEscaper.Replace(value))
	}
	return filter
}

// Is returns a filter that matches exactly the value of a member.
func Is(name string, value *string) api.Filter { return OneOf(name, resource.Value(value)) }

// VPCs returns the VPCs that match.
func (p *Planner) VPCs(filters ...api.Filter) []api.Vpc {
	in := &api.DescribeVpcsRequest{Filters: filters}
	return Describe[api.DescribeVpcsResult](p, api.OpDescribeVpcs, in).Vpcs
}

// Subnets returns the subnets that match.
func (p *Planner) Subnets(filters ...api.Filter) []api.Subnet {
	in := &api.DescribeSubnetsRequest{Filters: filters}
	return Describe[api.DescribeSubnetsResult](p, api.OpDescribeSubnets, in).Subnets
}

// SecurityGroups returns the security groups that match.
func (p *Planner) SecurityGroups(filters ...api.Filter) []api.SecurityGroup {
	in := &api.DescribeSecurityGroupsRequest{Filters: filters}
	return Describe[api.DescribeSecurityGroupsResult](p, api.OpDescribeSecurityGroups, in).SecurityGroups
}

// RouteTables returns the route tables that match.
func (p *Planner) RouteTables(filters ...api.Filter) []api.RouteTable {
	in := &api.DescribeRouteTablesRequest{Filters: filters}
	return Describe[api.DescribeRouteTablesResult](p, api.OpDescribeRouteTables, in).RouteTables
}

// NetworkACLs returns the network ACLs that match.
func (p *Planner) NetworkACLs(filters ...api.Filter) []api.NetworkAcl {
	in := &api.DescribeNetworkAclsRequest{Filters: filters}
	return Describe[api.DescribeNetworkAclsResult](p, api.OpDescribeNetworkAcls, in).NetworkAcls
}

// Interfaces returns the network interfaces that match.
func (p *Planner) Interfaces(filters ...api.Filter) []api.NetworkInterface {
	in := &api.DescribeNetworkInterfacesRequest{Filters: filters}
	return Describe[api.DescribeNetworkInterfacesResult](p, api.OpDescribeNetworkInterfaces, in).NetworkInterfaces
}

// Addresses returns the elastic IPs that match.
func (p *Planner) Addresses(filters ...api.Filter) []api.Address {
	in := &api.DescribeAddressesRequest{Filters: filters}
	return Describe[api.DescribeAddressesResult](p, api.OpDescribeAddresses, in).Addresses
}

// Volumes returns the volumes that match.
func (p *Planner) Volumes(filters ...api.Filter) []api.Volume {
	in := &api.DescribeVolumesRequest{Filters: filters}
	return Describe[api.DescribeVolumesResult](p, api.OpDescribeVolumes, in).Volumes
}

// Snapshots returns the snapshots that match.
func (p *Planner) Snapshots(filters ...api.Filter) []api.Snapshot {
	in := &api.DescribeSnapshotsRequest{Filters: filters}
	return Describe[api.DescribeSnapshotsResult](p, api.OpDescribeSnapshots, in).Snapshots
}

// Peerings returns the peering connections that match.
func (p *Planner) Peerings(filters ...api.Filter) []api.VpcPeeringConnection {
	in := &api.DescribeVpcPeeringConnectionsRequest{Filters: filters}
	out := Describe[api.DescribeVpcPeeringConnectionsResult](p, api.OpDescribeVpcPeeringConnections, in)
	return out.VpcPeeringConnections
}

// Endpoints returns the VPC endpoints that match.
func (p *Planner) Endpoints(filters ...api.Filter) []api.VpcEndpoint {
	in := &api.DescribeVpcEndpointsRequest{Filters: filters}
	return Describe[api.DescribeVpcEndpointsResult](p, api.OpDescribeVpcEndpoints, in).VpcEndpoints
}

// Images returns the images that match, including deprecated ones.
func (p *Planner) Images(filters ...api.Filter) []api.Image {
	in := &api.DescribeImagesRequest{Filters: filters, IncludeDeprecated: new(true)}
	return Describe[api.DescribeImagesResult](p, api.OpDescribeImages, in).Images
}

// Instances returns the instances of all pages.
func (p *Planner) Instances(in api.DescribeInstancesRequest) (all []api.Instance) {
	for {
		out := Describe[api.DescribeInstancesResult](p, api.OpDescribeInstances, &in)
		for _, r := range out.Reservations {
			all = append(all, r.Instances...)
		}
		in.NextToken = out.NextToken
		if in.NextToken == nil {
			return all
		}
	}
}

// Zone returns the zone that a request identifies by name or ID, or the zero value.
func (p *Planner) Zone(name, id *string) api.AvailabilityZone {
	filter := Is("zone-name", name)
	if name == nil {
		filter = Is("zone-id", id)
	}
	in := &api.DescribeAvailabilityZonesRequest{Filters: []api.Filter{filter}}
	out := Describe[api.DescribeAvailabilityZonesResult](p, api.OpDescribeAvailabilityZones, in)
	return First(out.AvailabilityZones)
}

// First returns the first result of a lookup, or the zero value.
func First[T any](found []T) (first T) {
	if len(found) > 0 {
		return found[0]
	}
	return first
}

// UseKeyPairs adds the key pairs that have one of the values for a filter. Policies identify key pairs by name and the
// Tagging API by ID, so the gateway cannot look up their tags itself.
func (p *Planner) UseKeyPairs(filter string, values ...string) {
	for some := range slices.Chunk(values, maxFilterValues) {
		in := &api.DescribeKeyPairsRequest{Filters: []api.Filter{OneOf(filter, some...)}}
		for _, pair := range Describe[api.DescribeKeyPairsResult](p, api.OpDescribeKeyPairs, in).KeyPairs {
			keys := p.Resource(api.ResourceTypeKeyPair, *pair.KeyName)
			keys.AddString("ec2:KeyPairType", pair.KeyType)
			addResourceTags(keys, pair.Tags)
		}
	}
}

// UsePlacementGroups is UseKeyPairs for placement groups. It returns their names.
func (p *Planner) UsePlacementGroups(filter string, values ...string) (names []string) {
	for some := range slices.Chunk(values, maxFilterValues) {
		in := &api.DescribePlacementGroupsRequest{Filters: []api.Filter{OneOf(filter, some...)}}
		found := Describe[api.DescribePlacementGroupsResult](p, api.OpDescribePlacementGroups, in)
		for _, group := range found.PlacementGroups {
			keys := p.Resource(api.ResourceTypePlacementGroup, *group.GroupName)
			keys.AddString("ec2:PlacementGroupStrategy", group.Strategy)
			addResourceTags(keys, group.Tags)
			names = append(names, *group.GroupName)
		}
	}
	return names
}

func addResourceTags(keys aws.Keys, tags []api.Tag) {
	for _, tag := range tags {
		keys.AddTag("aws:ResourceTag/", *tag.Key, *tag.Value)
		keys.AddTag("ec2:ResourceTag/", *tag.Key, *tag.Value)
	}
}
