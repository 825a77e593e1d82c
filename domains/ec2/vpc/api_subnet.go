package vpc

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

const (
	// maxSubnets is the limit for one VPC.
	maxSubnets = 200
	// reservedAddresses counts the addresses of a subnet that are never assigned: the first four and the last.
	reservedAddresses = 5
)

func (v *View) subnet(r *ec2api.Subnet) api.Subnet {
	used := records.CountUnder[ec2api.Interface](v.Snapshot, ec2api.ByPrivate.Is(r.ID))
	free := 1<<(32-r.CIDR.Bits()) - reservedAddresses - used
	out := api.Subnet{
		AssignIpv6AddressOnCreation: new(r.AssignIPv6),
		AvailabilityZone:            new(r.Zone),
		AvailabilityZoneId:          new(v.s.region.ZoneID(r.Zone)),
		AvailableIpAddressCount:     new(int32(free)),
		CidrBlock:                   new(r.CIDR.String()),
		DefaultForAz:                new(r.Default),
		EnableDns64:                 new(r.DNS64),
		Ipv6CidrBlockAssociationSet: []api.SubnetIpv6CidrBlockAssociation{},
		Ipv6Native:                  new(false),
		MapCustomerOwnedIpOnLaunch:  new(false),
		MapPublicIpOnLaunch:         new(r.MapPublicIP),
		OwnerId:                     new(r.Account),
		State:                       new(api.SubnetStateAvailable),
		PrivateDnsNameOptionsOnLaunch: &api.PrivateDnsNameOptionsOnLaunch{
			HostnameType:                    new(r.HostnameType),
			EnableResourceNameDnsARecord:    new(r.ResourceNameRecord),
			EnableResourceNameDnsAAAARecord: new(r.ResourceNameAAAA),
		},
		SubnetArn: new(v.s.region.ARN(r.Account, api.ResourceTypeSubnet, r.ID)),
		SubnetId:  new(r.ID),
		Tags:      core.APITags(r.Tags),
		VpcId:     new(r.VPC),
	}
	for _, b := range r.IPv6Blocks {
		out.Ipv6CidrBlockAssociationSet = append(out.Ipv6CidrBlockAssociationSet,
			subnetBlock6(b, api.SubnetCidrBlockStateCodeAssociated))
	}
	return out
}

func subnetListing() resource.Listing[api.Subnet] {
	return resource.Listing[api.Subnet]{
		Operation: api.OpDescribeSubnets,
		Param:     "subnetIds",
		ID:        func(n *api.Subnet) string { return *n.SubnetId },
		Missing:   core.Kinds().OfRecord(ec2api.KindSubnet).Missing,
		Tags:      func(n *api.Subnet) []resource.Tag { return core.TagsOf(n.Tags) },
		Members: "availability-zone=AvailabilityZone availabilityZone=AvailabilityZone " +
			"availability-zone-id=AvailabilityZoneId availabilityZoneId=AvailabilityZoneId " +
			"available-ip-address-count=AvailableIpAddressCount cidr=CidrBlock cidr-block=CidrBlock " +
			"cidrBlock=CidrBlock default-for-az=DefaultForAz defaultForAz=DefaultForAz " +
			"customer-owned-ipv4-pool=CustomerOwnedIpv4Pool enable-dns64=EnableDns64 " +
			"enable-lni-at-device-index=EnableLniAtDeviceIndex ipv6-native=Ipv6Native " +
			"map-customer-owned-ip-on-launch=MapCustomerOwnedIpOnLaunch " +
			"map-public-ip-on-launch=MapPublicIpOnLaunch outpost-arn=OutpostArn owner-id=OwnerId " +
			"private-dns-name-options-on-launch.hostname-type=PrivateDnsNameOptionsOnLaunch.HostnameType " +
			"private-dns-name-options-on-launch.enable-resource-name-dns-a-record=" +
			"PrivateDnsNameOptionsOnLaunch.EnableResourceNameDnsARecord " +
			"private-dns-name-options-on-launch.enable-resource-name-dns-aaaa-record=" +
			"PrivateDnsNameOptionsOnLaunch.EnableResourceNameDnsAAAARecord " +
			"state=State subnet-arn=SubnetArn subnet-id=SubnetId vpc-id=VpcId " +
			"ipv6-cidr-block-association.ipv6-cidr-block=Ipv6CidrBlockAssociationSet.Ipv6CidrBlock " +
			"ipv6-cidr-block-association.association-id=Ipv6CidrBlockAssociationSet.AssociationId " +
			"ipv6-cidr-block-association.state=Ipv6CidrBlockAssociationSet.Ipv6CidrBlockState.State",
	}
}

// DescribeSubnets lists the account's subnets.
func (s *Service) DescribeSubnets(ctx context.Context, call *aws.Call,
	in *api.DescribeSubnetsRequest) (*api.DescribeSubnetsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	query := core.Query{IDs: in.SubnetIds, Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.ListRecords(s.deps.Sealer, call, subnetListing(), query, v.Snapshot, v.subnet)
	return &api.DescribeSubnetsResult{Subnets: page, NextToken: next}, err
}

// CreateSubnet creates a subnet that overlaps no other in its VPC.
func (s *Service) CreateSubnet(ctx context.Context, call *aws.Call,
	in *api.CreateSubnetRequest) (*api.CreateSubnetResult, error) {
	if in.CidrBlock == nil {
		return nil, aws.Errorf("MissingParameter", "The request must contain the parameter cidrBlock")
	}
	block, err := parseCIDR("cidrBlock", in.CidrBlock)
	if err != nil {
		return nil, err
	}
	zone, err := s.region.ZoneOf(in.AvailabilityZone, in.AvailabilityZoneId)
	if err != nil {
		return nil, err
	}
	tags, err := core.TagsFor(api.ResourceTypeSubnet, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateSubnetResult, error) {
		vpc, err := core.Find[ec2api.VPC](c.Records, in.VpcId)
		if err != nil {
			return nil, err
		}
		inside := func(b netip.Prefix) bool { return b.Contains(block.Addr()) && b.Bits() <= block.Bits() }
		if block.Bits() < largestBlock || block.Bits() > smallestBlock || !slices.ContainsFunc(blocksOf(vpc), inside) {
			return nil, aws.Errorf("InvalidSubnet.Range",
				"The CIDR '%s' is invalid. It must be between /%d and /%d and within a CIDR block of the VPC.", block,
				largestBlock, smallestBlock)
		}
		subnet, err := c.newSubnet(vpc, block, zone, tags)
		if err != nil {
			return nil, err
		}
		if in.Ipv6CidrBlock != nil {
			if err := c.setIPv6(vpc, subnet, in.Ipv6CidrBlock); err != nil {
				return nil, err
			}
		}
		c.Put(subnet)
		rendered := c.view().subnet(subnet)
		return &api.CreateSubnetResult{Subnet: &rendered}, nil
	})
}

// newSubnet returns an unsaved subnet. If zone is empty, it picks the zone where the VPC has the fewest subnets.
func (c *Change) newSubnet(vpc *ec2api.VPC, block netip.Prefix, zone string,
	tags []resource.Tag) (*ec2api.Subnet, error) {
	siblings := c.view().subnets(vpc.ID)
	if len(siblings) >= maxSubnets {
		return nil, aws.Errorf("SubnetLimitExceeded",
			"The maximum number of subnets has been reached: the limit is %d per VPC.", maxSubnets)
	}
	in := map[string]int{}
	for _, o := range siblings {
		in[o.Zone]++
		if o.CIDR.Overlaps(block) {
			return nil, aws.Errorf("InvalidSubnet.Conflict", "The CIDR '%s' conflicts with another subnet", block)
		}
	}
	if zone == "" {
		zone = slices.MinFunc(c.s.region.Zones(), func(a, b string) int { return in[a] - in[b] })
	}
	var acl *ec2api.NetworkACL
	for a := range records.Where[ec2api.NetworkACL](c.Records, ec2api.ByVPC.Is(vpc.ID)) {
		if a.Default {
			acl = a
		}
	}
	if acl == nil {
		return nil, fmt.Errorf("ec2: %s has no default ACL", vpc.ID)
	}
	return &ec2api.Subnet{
		Head:           c.NewHead(ec2api.KindSubnet, tags),
		VPC:            vpc.ID,
		CIDR:           block,
		Zone:           zone,
		ACL:            acl.ID,
		ACLAssociation: resource.NewID("aclassoc-"),
		InstanceNames:  ec2api.InstanceNames{HostnameType: api.HostnameTypeIpName},
	}, nil
}

// DeleteSubnet deletes a subnet without interfaces.
func (s *Service) DeleteSubnet(ctx context.Context, call *aws.Call, in *api.DeleteSubnetRequest) (*core.None, error) {
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		subnet, err := core.Find[ec2api.Subnet](c.Records, in.SubnetId)
		if err != nil {
			return nil, err
		}
		if i := records.First(c.Records, func(i *ec2api.Interface) bool { return i.Subnet == subnet.ID }); i != nil {
			return nil, aws.Errorf("DependencyViolation", "The subnet '%s' has dependencies and cannot be deleted: %s.",
				subnet.ID, i.ID)
		}
		c.dropReservations(subnet.ID, subnet.CIDR)
		for _, b := range subnet.IPv6Blocks {
			c.dropReservations(subnet.ID, b.CIDR)
		}
		c.Delete(subnet)
		return &core.None{}, nil
	})
}

// ModifySubnetAttribute changes one attribute.
func (s *Service) ModifySubnetAttribute(ctx context.Context, call *aws.Call,
	in *api.ModifySubnetAttributeRequest) (*core.None, error) {
	if in.PrivateDnsHostnameTypeOnLaunch == nil {
		if err := exactlyOne(in.MapPublicIpOnLaunch, in.AssignIpv6AddressOnCreation, in.EnableDns64,
			in.EnableResourceNameDnsARecordOnLaunch, in.EnableResourceNameDnsAAAARecordOnLaunch,
			in.MapCustomerOwnedIpOnLaunch); err != nil {
			return nil, err
		}
	}
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		subnet, err := core.Edit[ec2api.Subnet](c.Change, in.SubnetId)
		if err != nil {
			return nil, err
		}
		if in.MapPublicIpOnLaunch != nil && resource.Value(in.MapPublicIpOnLaunch.Value) {
			if err := s.RequireCapability(netdriver.CapInternet); err != nil {
				return nil, err
			}
		}
		core.SetBool(&subnet.MapPublicIP, in.MapPublicIpOnLaunch)
		core.SetBool(&subnet.AssignIPv6, in.AssignIpv6AddressOnCreation)
		core.SetBool(&subnet.DNS64, in.EnableDns64)
		core.SetBool(&subnet.ResourceNameRecord, in.EnableResourceNameDnsARecordOnLaunch)
		core.SetBool(&subnet.ResourceNameAAAA, in.EnableResourceNameDnsAAAARecordOnLaunch)
		if in.PrivateDnsHostnameTypeOnLaunch != nil {
			subnet.HostnameType = *in.PrivateDnsHostnameTypeOnLaunch
		}
		if subnet.AssignIPv6 && len(subnet.IPv6Blocks) == 0 {
			return nil, aws.Errorf("InvalidParameterValue",
				"Invalid value 'true' for assignIpv6AddressOnCreation. The subnet '%s' has no IPv6 CIDR block.",
				subnet.ID)
		}
		c.Put(subnet)
		return &core.None{}, nil
	})
}
