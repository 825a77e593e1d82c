package vpc

import (
	"context"
	"net/netip"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// defaultSubnetBits is the prefix length of default subnets.
const defaultSubnetBits = 20

// CreateDefaultVpc creates a default VPC in an account that has none.
func (s *Service) CreateDefaultVpc(ctx context.Context, call *aws.Call,
	_ *api.CreateDefaultVpcRequest) (*api.CreateDefaultVpcResult, error) {
	return update(ctx, s, call, func(c *Change) (*api.CreateDefaultVpcResult, error) {
		if vpc := c.DefaultVPC(); vpc != nil {
			return nil, aws.Errorf("DefaultVpcAlreadyExists",
				"A Default VPC already exists for this account in this region.")
		}
		vpc, err := c.newDefaultVPC()
		if err != nil {
			return nil, err
		}
		rendered := c.view().vpc(vpc)
		return &api.CreateDefaultVpcResult{Vpc: &rendered}, nil
	}, ec2api.SystemAccount)
}

// DefaultVPC returns the account's default VPC, or nil.
func (c *Change) DefaultVPC() *ec2api.VPC {
	return ec2api.DefaultVPC(c.Records)
}

// newDefaultVPC stores a VPC with a subnet in each zone. If the network supports internet access, the VPC also gets an
// internet gateway and its subnets assign public addresses.
func (c *Change) newDefaultVPC() (*ec2api.VPC, error) {
	vpc := c.newVPC(netip.MustParsePrefix("172.31.0.0/16"), "", nil)
	vpc.Default, vpc.DNSHostnames = true, true
	c.Put(vpc)
	if c.s.hasInternet() {
		if err := c.addDefaultGateway(vpc); err != nil {
			return nil, err
		}
	}
	for _, zone := range c.s.region.Zones() {
		if _, err := c.newDefaultSubnet(vpc, zone); err != nil {
			return nil, err
		}
	}
	return vpc, nil
}

// addDefaultGateway gives a new VPC an internet gateway, and its main route table a default route to it.
func (c *Change) addDefaultGateway(vpc *ec2api.VPC) error {
	gateway := &ec2api.InternetGateway{Head: c.NewHead(ec2api.KindInternetGateway, nil), VPC: vpc.ID}
	c.Put(gateway)
	table, err := core.Edit[ec2api.RouteTable](c.Change, &vpc.MainRouteTable)
	if err != nil {
		return err
	}
	table.Routes = []ec2api.Route{{CIDR: netip.PrefixFrom(netip.IPv4Unspecified(), 0), Target: gateway.ID}}
	c.Put(table)
	return nil
}

// newDefaultSubnet stores the default subnet of a zone in the first free range.
func (c *Change) newDefaultSubnet(vpc *ec2api.VPC, zone string) (*ec2api.Subnet, error) {
	var taken []netip.Prefix
	for _, o := range c.view().subnets(vpc.ID) {
		taken = append(taken, o.CIDR)
	}
	block := vpc.Blocks[0].CIDR
	for at := block.Addr(); block.Contains(at); at = addrAdd(at, 1<<(32-defaultSubnetBits)) {
		p := netip.PrefixFrom(at, defaultSubnetBits)
		if _, ok := overlapping(p, taken); ok {
			continue
		}
		subnet, err := c.newSubnet(vpc, p, zone, nil)
		if err != nil {
			return nil, err
		}
		subnet.Default, subnet.MapPublicIP = true, c.s.hasInternet()
		c.Put(subnet)
		return subnet, nil
	}
	return nil, aws.Errorf("InsufficientFreeAddressesInVpc", "The default VPC has no free /%d for another subnet.",
		defaultSubnetBits)
}

// CreateDefaultSubnet creates the default subnet of a zone that has none.
func (s *Service) CreateDefaultSubnet(ctx context.Context, call *aws.Call,
	in *api.CreateDefaultSubnetRequest) (*api.CreateDefaultSubnetResult, error) {
	zone, err := s.region.ZoneOf(in.AvailabilityZone, in.AvailabilityZoneId)
	if err != nil {
		return nil, err
	}
	if zone == "" {
		return nil, aws.Errorf("MissingParameter", "The request must contain the parameter availabilityZone")
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateDefaultSubnetResult, error) {
		vpc := c.DefaultVPC()
		if vpc == nil {
			return nil, aws.Errorf("DefaultVpcDoesNotExist", "No default VPC exists for this account in this region.")
		}
		if records.First(c.Records,
			func(n *ec2api.Subnet) bool { return n.VPC == vpc.ID && n.Default && n.Zone == zone }) != nil {
			return nil, aws.Errorf("DefaultSubnetAlreadyExistsInAvailabilityZone", "'%s' already has a default subnet.",
				zone)
		}
		subnet, err := c.newDefaultSubnet(vpc, zone)
		if err != nil {
			return nil, err
		}
		rendered := c.view().subnet(subnet)
		return &api.CreateDefaultSubnetResult{Subnet: &rendered}, nil
	})
}
