package vpc

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// maxBlocks is the maximum number of CIDR blocks in a VPC, for each IP version.
	maxBlocks = 5
	// segments is the number of VXLAN network identifiers.
	segments = 1 << 24
)

func (v *View) vpc(r *ec2api.VPC) api.Vpc {
	out := api.Vpc{
		CidrBlock:                   new(r.Blocks[0].CIDR.String()),
		DhcpOptionsId:               new(r.DHCPOptions),
		InstanceTenancy:             new(r.Tenancy),
		Ipv6CidrBlockAssociationSet: []api.VpcIpv6CidrBlockAssociation{},
		IsDefault:                   new(r.Default),
		OwnerId:                     new(r.Account),
		State:                       new(api.VpcStateAvailable),
		Tags:                        core.APITags(r.Tags),
		VpcId:                       new(r.ID),
	}
	for _, b := range r.Blocks {
		out.CidrBlockAssociationSet = append(out.CidrBlockAssociationSet,
			vpcBlock(b, api.VpcCidrBlockStateCodeAssociated))
	}
	for _, b := range r.IPv6Blocks {
		out.Ipv6CidrBlockAssociationSet = append(out.Ipv6CidrBlockAssociationSet,
			v.s.vpcBlock6(b, api.VpcCidrBlockStateCodeAssociated))
	}
	return out
}

func vpcBlock(b ec2api.Block, state string) api.VpcCidrBlockAssociation {
	return api.VpcCidrBlockAssociation{
		AssociationId:  new(b.Association),
		CidrBlock:      new(b.CIDR.String()),
		CidrBlockState: &api.VpcCidrBlockState{State: &state},
	}
}

func vpcListing() resource.Listing[api.Vpc] {
	return resource.Listing[api.Vpc]{
		Operation: api.OpDescribeVpcs,
		Param:     "vpcIds",
		ID:        func(v *api.Vpc) string { return *v.VpcId },
		Missing:   core.Kinds().OfRecord(ec2api.KindVPC).Missing,
		Tags:      func(v *api.Vpc) []resource.Tag { return core.TagsOf(v.Tags) },
		Members: "cidr=CidrBlock dhcp-options-id=DhcpOptionsId is-default=IsDefault isDefault=IsDefault " +
			"owner-id=OwnerId state=State vpc-id=VpcId " +
			"cidr-block-association.cidr-block=CidrBlockAssociationSet.CidrBlock " +
			"cidr-block-association.association-id=CidrBlockAssociationSet.AssociationId " +
			"cidr-block-association.state=CidrBlockAssociationSet.CidrBlockState.State " +
			"ipv6-cidr-block-association.ipv6-cidr-block=Ipv6CidrBlockAssociationSet.Ipv6CidrBlock " +
			"ipv6-cidr-block-association.ipv6-pool=Ipv6CidrBlockAssociationSet.Ipv6Pool " +
			"ipv6-cidr-block-association.association-id=Ipv6CidrBlockAssociationSet.AssociationId " +
			"ipv6-cidr-block-association.state=Ipv6CidrBlockAssociationSet.Ipv6CidrBlockState.State",
	}
}

// DescribeVpcs lists the account's VPCs.
func (s *Service) DescribeVpcs(ctx context.Context, call *aws.Call,
	in *api.DescribeVpcsRequest) (*api.DescribeVpcsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	query := core.Query{IDs: in.VpcIds, Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.ListRecords(s.deps.Sealer, call, vpcListing(), query, v.Snapshot, v.vpc)
	return &api.DescribeVpcsResult{Vpcs: page, NextToken: next}, err
}

// CreateVpc creates a VPC with a main route table, a default security group and a default ACL.
func (s *Service) CreateVpc(ctx context.Context, call *aws.Call,
	in *api.CreateVpcRequest) (*api.CreateVpcResult, error) {
	if in.CidrBlock == nil {
		return nil, aws.Errorf("MissingParameter", "The request must contain the parameter cidrBlock")
	}
	block, err := parseVPCBlock(in.CidrBlock)
	if err != nil {
		return nil, err
	}
	tags, err := core.TagsFor(api.ResourceTypeVpc, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateVpcResult, error) {
		vpc := c.newVPC(block, resource.Value(in.InstanceTenancy), tags)
		if resource.Value(in.AmazonProvidedIpv6CidrBlock) {
			if _, err := c.addIPv6Block(vpc); err != nil {
				return nil, err
			}
		}
		c.Put(vpc)
		rendered := c.view().vpc(vpc)
		rendered.State = new(api.VpcStatePending)
		for _, b := range rendered.Ipv6CidrBlockAssociationSet {
			b.Ipv6CidrBlockState.State = new(api.VpcCidrBlockStateCodeAssociating)
		}
		return &api.CreateVpcResult{Vpc: &rendered}, nil
	}, ec2api.SystemAccount)
}

// parseVPCBlock validates an IPv4 block for a VPC.
func parseVPCBlock(text *string) (netip.Prefix, error) {
	p, err := parseCIDR("cidrBlock", text)
	if err != nil {
		return p, err
	}
	if p.Bits() < largestBlock || p.Bits() > smallestBlock {
		return p, aws.Errorf("InvalidVpc.Range",
			"The CIDR '%s' is invalid. The size of a VPC must be between /%d and /%d.", p, largestBlock, smallestBlock)
	}
	if o, ok := overlapping(p, unusableRanges()); ok {
		return p, aws.Errorf("InvalidVpc.Range", "The CIDR '%s' is invalid. A VPC cannot use addresses in %s.", p, o)
	}
	return p, nil
}

// newVPC returns an unsaved VPC and stores its default resources. The change must include the system account.
func (c *Change) newVPC(block netip.Prefix, tenancy string, tags []resource.Tag) *ec2api.VPC {
	vpc := &ec2api.VPC{
		Head:            c.NewHead(ec2api.KindVPC, tags),
		Blocks:          []ec2api.Block{{Association: resource.NewID("vpc-cidr-assoc-"), CIDR: block}},
		Segment:         c.pickSegment(),
		Tenancy:         tenancy,
		DNSSupport:      true,
		DHCPOptions:     c.defaultOptions().ID,
		MainAssociation: resource.NewID("rtbassoc-"),
	}
	if vpc.Tenancy == "" {
		vpc.Tenancy = api.TenancyDefault
	}
	table := &ec2api.RouteTable{Head: c.NewHead(ec2api.KindRouteTable, nil), VPC: vpc.ID}
	vpc.MainRouteTable = table.ID
	c.Put(table)
	group := &ec2api.SecurityGroup{
		Head:        c.NewHead(ec2api.KindSecurityGroup, nil),
		VPC:         vpc.ID,
		Name:        DefaultGroup,
		Description: "default VPC security group",
	}
	group.Rules = []ec2api.Rule{{
		ID:           resource.NewID("sgr-"),
		Protocol:     allProtocols,
		Group:        group.ID,
		GroupAccount: c.Call.Account,
	}, allowAllEgress(false)}
	c.Put(group)
	c.Put(&ec2api.NetworkACL{
		Head:    c.NewHead(ec2api.KindNetworkACL, nil),
		VPC:     vpc.ID,
		Default: true,
		Entries: []ec2api.ACLEntry{
			allowAll(100, false, false), allowAll(100, true, false),
		},
	})
	return vpc
}

// pickSegment picks an unused network identifier. The change must include the system account, so that no concurrent
// change picks the same one.
func (c *Change) pickSegment() uint32 {
	accounts := append(c.Others(), c.Records)
	for {
		n := uint32(1 + rand.IntN(segments-1))
		term := ec2api.BySegment.Is(strconv.Itoa(int(n)))
		uses := func(b *records.Snapshot) bool { return records.FindBy[ec2api.VPC](b, term) != nil }
		if !slices.ContainsFunc(accounts, uses) {
			return n
		}
	}
}

// DeleteVpc deletes a VPC that contains only its default resources.
func (s *Service) DeleteVpc(ctx context.Context, call *aws.Call, in *api.DeleteVpcRequest) (*core.None, error) {
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		vpc, err := core.Find[ec2api.VPC](c.Records, in.VpcId)
		if err != nil {
			return nil, err
		}
		own, other := c.vpcContents(vpc)
		if other != "" {
			return nil, aws.Errorf("DependencyViolation", "The vpc '%s' has dependencies and cannot be deleted: %s.",
				vpc.ID, other)
		}
		for _, r := range own {
			c.Delete(r)
		}
		c.Delete(vpc)
		return &core.None{}, nil
	}, ec2api.SystemAccount) // another account may be requesting a peering connection
}

// vpcContents returns the default resources of a VPC, and the ID of any other resource that depends on it.
func (c *Change) vpcContents(vpc *ec2api.VPC) (own []records.Record, other string) {
	for _, kind := range core.Kinds() {
		if kind.Record == "" {
			continue
		}
		for id, r := range c.Records.All(kind.Record) {
			r := r.(records.Record)
			switch in, isDefault := vpcsOf(r); {
			case !slices.Contains(in, vpc.ID):
			case isDefault, id == vpc.MainRouteTable:
				own = append(own, r)
			default:
				other = id
			}
		}
	}
	for _, b := range c.Others() { // peering requests from other accounts
		for p := range records.Each[ec2api.Peering](b) {
			if p.Accepter.VPC == vpc.ID && activeOrPending(p, c.Now) {
				other = p.ID
			}
		}
	}
	return own, other
}

// vpcsOf returns the VPCs that a record depends on, and whether the record is deleted with its VPC.
func vpcsOf(r records.Record) (vpcs []string, isDefault bool) {
	switch r := r.(type) {
	case *ec2api.Subnet:
		return []string{r.VPC}, false
	case *ec2api.VPNGateway:
		if r.Attached {
			return []string{r.VPC}, false
		}
	case *ec2api.InternetGateway:
		return []string{r.VPC}, false
	case *ec2api.EgressOnlyGateway:
		return []string{r.VPC}, false
	case *ec2api.RouteTable:
		return []string{r.VPC}, false
	case *ec2api.SecurityGroup:
		return []string{r.VPC}, r.Name == DefaultGroup
	case *ec2api.NetworkACL:
		return []string{r.VPC}, r.Default
	case *ec2api.Interface:
		return []string{r.VPC}, false
	case *ec2api.Endpoint:
		return []string{r.VPC}, false
	case *ec2api.Peering:
		if r.State == api.VpcPeeringConnectionStateReasonCodeActive ||
			r.State == api.VpcPeeringConnectionStateReasonCodePendingAcceptance {
			return []string{r.Requester.VPC, r.Accepter.VPC}, false
		}
	}
	return nil, false
}

// DescribeVpcAttribute returns one attribute.
func (s *Service) DescribeVpcAttribute(ctx context.Context, call *aws.Call,
	in *api.DescribeVpcAttributeRequest) (*api.DescribeVpcAttributeResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	vpc, err := core.Find[ec2api.VPC](v.Snapshot, in.VpcId)
	if err != nil {
		return nil, err
	}
	out := &api.DescribeVpcAttributeResult{VpcId: new(vpc.ID)}
	switch resource.Value(in.Attribute) {
	case api.VpcAttributeNameEnableDnsSupport:
		out.EnableDnsSupport = &api.AttributeBooleanValue{Value: new(vpc.DNSSupport)}
	case api.VpcAttributeNameEnableDnsHostnames:
		out.EnableDnsHostnames = &api.AttributeBooleanValue{Value: new(vpc.DNSHostnames)}
	case api.VpcAttributeNameEnableNetworkAddressUsageMetrics:
		out.EnableNetworkAddressUsageMetrics = &api.AttributeBooleanValue{Value: new(vpc.UsageMetrics)}
	}
	return out, nil
}

// ModifyVpcAttribute changes one attribute.
func (s *Service) ModifyVpcAttribute(ctx context.Context, call *aws.Call,
	in *api.ModifyVpcAttributeRequest) (*core.None, error) {
	if err := exactlyOne(in.EnableDnsHostnames, in.EnableDnsSupport, in.EnableNetworkAddressUsageMetrics); err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		vpc, err := core.Edit[ec2api.VPC](c.Change, in.VpcId)
		if err != nil {
			return nil, err
		}
		if in.EnableDnsHostnames != nil && resource.Value(in.EnableDnsHostnames.Value) && !vpc.DNSSupport {
			return nil, aws.Errorf("InvalidParameterValue",
				"Invalid value 'true' for enableDnsHostnames. The VPC '%s' has no DNS support: set enableDnsSupport "+
					"first.", vpc.ID)
		}
		if resource.Value(resource.Value(in.EnableNetworkAddressUsageMetrics).Value) {
			if err := c.RequireExtendedSettings("Network address usage metrics"); err != nil {
				return nil, err
			}
		}
		core.SetBool(&vpc.DNSHostnames, in.EnableDnsHostnames)
		core.SetBool(&vpc.DNSSupport, in.EnableDnsSupport)
		core.SetBool(&vpc.UsageMetrics, in.EnableNetworkAddressUsageMetrics)
		c.Put(vpc)
		return &core.None{}, nil
	})
}

// exactlyOne requires that a request sets exactly one of the attributes.
func exactlyOne(given ...*api.AttributeBooleanValue) error {
	n := 0
	for _, g := range given {
		if g != nil && g.Value != nil {
			n++
		}
	}
	switch n {
	case 0:
		return aws.Errorf("MissingParameter", "The request must contain an attribute to change.")
	case 1:
		return nil
	}
	return aws.Errorf("InvalidParameterCombination",
		"Fields for multiple attribute types specified: one attribute can be changed at a time.")
}

// ModifyVpcTenancy sets the tenancy. The API allows only the value "default".
func (s *Service) ModifyVpcTenancy(ctx context.Context, call *aws.Call,
	in *api.ModifyVpcTenancyRequest) (*api.ModifyVpcTenancyResult, error) {
	return update(ctx, s, call, func(c *Change) (*api.ModifyVpcTenancyResult, error) {
		vpc, err := core.Edit[ec2api.VPC](c.Change, in.VpcId)
		if err != nil {
			return nil, err
		}
		vpc.Tenancy = resource.Value(in.InstanceTenancy)
		c.Put(vpc)
		return &api.ModifyVpcTenancyResult{ReturnValue: new(true)}, nil
	})
}

// AssociateVpcCidrBlock adds a CIDR block to a VPC.
func (s *Service) AssociateVpcCidrBlock(ctx context.Context, call *aws.Call,
	in *api.AssociateVpcCidrBlockRequest) (*api.AssociateVpcCidrBlockResult, error) {
	ipv6 := resource.Value(in.AmazonProvidedIpv6CidrBlock)
	if ipv6 == (in.CidrBlock != nil) {
		return nil, aws.Errorf("InvalidParameterCombination",
			"The request must have either cidrBlock or amazonProvidedIpv6CidrBlock.")
	}
	if ipv6 {
		return s.associateIPv6(ctx, call, in.VpcId)
	}
	block, err := parseVPCBlock(in.CidrBlock)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*api.AssociateVpcCidrBlockResult, error) {
		vpc, err := core.Edit[ec2api.VPC](c.Change, in.VpcId)
		if err != nil {
			return nil, err
		}
		if o, ok := overlapping(block, blocksOf(vpc)); ok {
			return nil,
				aws.Errorf("InvalidVpc.Range", "The CIDR '%s' conflicts with the VPC's existing block %s.", block, o)
		}
		if o, ok := overlapping(block, restrictedRanges(vpc)); ok {
			return nil, aws.Errorf("InvalidVpc.Range",
				"The CIDR '%s' is restricted: a VPC with %s cannot have a block in %s. "+
					"Use a block in the same private range, or a publicly routable one.", block, vpc.Blocks[0].CIDR, o)
		}
		if len(vpc.Blocks) >= maxBlocks {
			return nil, aws.Errorf("VpcCidrBlockLimitExceeded",
				"The VPC '%s' has reached the limit of %d CIDR blocks.", vpc.ID, maxBlocks)
		}
		if err := c.checkRouteOverlap(vpc, block); err != nil {
			return nil, err
		}
		if err := c.checkPeerOverlap(vpc, block); err != nil {
			return nil, err
		}
		b := ec2api.Block{Association: resource.NewID("vpc-cidr-assoc-"), CIDR: block}
		vpc.Blocks = append(vpc.Blocks, b)
		c.Put(vpc)
		rendered := vpcBlock(b, api.VpcCidrBlockStateCodeAssociating)
		return &api.AssociateVpcCidrBlockResult{VpcId: new(vpc.ID), CidrBlockAssociation: &rendered}, nil
	}, ec2api.SystemAccount)
}

func (s *Service) associateIPv6(ctx context.Context, call *aws.Call,
	id *string) (*api.AssociateVpcCidrBlockResult, error) {
	return update(ctx, s, call, func(c *Change) (*api.AssociateVpcCidrBlockResult, error) {
		vpc, err := core.Edit[ec2api.VPC](c.Change, id)
		if err != nil {
			return nil, err
		}
		block, err := c.addIPv6Block(vpc)
		if err != nil {
			return nil, err
		}
		c.Put(vpc)
		rendered := s.vpcBlock6(block, api.VpcCidrBlockStateCodeAssociating)
		return &api.AssociateVpcCidrBlockResult{VpcId: new(vpc.ID), Ipv6CidrBlockAssociation: &rendered}, nil
	}, ec2api.SystemAccount)
}

// checkRouteOverlap rejects a new block that contains the destination of an existing route.
func (c *Change) checkRouteOverlap(vpc *ec2api.VPC, block netip.Prefix) error {
	for table := range records.Each[ec2api.RouteTable](c.Records) {
		for _, r := range table.Routes {
			if table.VPC == vpc.ID && r.CIDR.IsValid() && r.CIDR.Bits() >= block.Bits() && block.Overlaps(r.CIDR) {
				return aws.Errorf("InvalidCidr.InUse", "The CIDR '%s' contains the destination %s of a route in %s.",
					block,
					r.CIDR, table.ID)
			}
		}
	}
	return nil
}

// checkPeerOverlap rejects a new block that overlaps an active peer, and any new block while the VPC has a pending
// peering request. The change must include the system account, because the peer may be adding a block concurrently.
func (c *Change) checkPeerOverlap(vpc *ec2api.VPC, block netip.Prefix) error {
	for _, b := range c.Others() {
		for p := range records.Each[ec2api.Peering](b) {
			peer := p.Accepter
			if peer.VPC == vpc.ID {
				peer = p.Requester
			} else if p.Requester.VPC != vpc.ID {
				continue
			}
			if activeOrPending(p, c.Now) && p.State == peeringPending && p.Requester.VPC == vpc.ID {
				return aws.Errorf("OperationNotPermitted",
					"Cannot add a CIDR block to VPC '%s' while its request for VPC peering connection %s is "+
						"pending acceptance.", vpc.ID, p.ID)
			}
			if p.State != peeringActive {
				continue
			}
			if other := c.vpcOf(peer); other != nil {
				if o, ok := overlapping(block, blocksOf(other)); ok {
					return aws.Errorf("InvalidVpc.Range",
						"The CIDR '%s' conflicts with %s of %s, which is peered through %s.", block, o, other.ID, p.ID)
				}
			}
		}
	}
	return nil
}

// vpcOf returns the VPC on one side of a peering connection, or nil if it was deleted.
func (c *Change) vpcOf(side ec2api.PeeringSide) *ec2api.VPC {
	for _, b := range append(c.Others(), c.Records) {
		if vpc := records.Find[ec2api.VPC](b, side.VPC); vpc != nil && b.Account == side.Account {
			return vpc
		}
	}
	return nil
}

// blocksOf returns the IPv4 and IPv6 blocks of a VPC.
func blocksOf(vpc *ec2api.VPC) []netip.Prefix {
	var out []netip.Prefix
	for _, b := range slices.Concat(vpc.Blocks, vpc.IPv6Blocks) {
		out = append(out, b.CIDR)
	}
	return out
}

// dropLocalRoutes deletes the redirected local routes for a block that is removed from a VPC.
func (c *Change) dropLocalRoutes(vpc *ec2api.VPC, block netip.Prefix) {
	is := func(r ec2api.Route) bool { return r.CIDR == block }
	core.EditEach(c.Change, func(t *ec2api.RouteTable) bool {
		return t.VPC == vpc.ID && slices.ContainsFunc(t.Routes, is)
	},
		func(t *ec2api.RouteTable) { t.Routes = slices.DeleteFunc(t.Routes, is) })
}

// DisassociateVpcCidrBlock removes a block that no subnet uses from a VPC.
func (s *Service) DisassociateVpcCidrBlock(ctx context.Context, call *aws.Call,
	in *api.DisassociateVpcCidrBlockRequest) (*api.DisassociateVpcCidrBlockResult, error) {
	id := resource.Value(in.AssociationId)
	return update(ctx, s, call, func(c *Change) (*api.DisassociateVpcCidrBlockResult, error) {
		has := func(b ec2api.Block) bool { return b.Association == id }
		found := records.First(c.Records,
			func(v *ec2api.VPC) bool { return slices.ContainsFunc(slices.Concat(v.Blocks, v.IPv6Blocks), has) })
		if found == nil {
			return nil, aws.Errorf("InvalidVpcCidrBlockAssociationID.NotFound",
				"The vpc CIDR block association ID '%s' does not exist", resource.Clip(id))
		}
		vpc, err := core.Edit[ec2api.VPC](c.Change, &found.ID)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(vpc.IPv6Blocks, has); i >= 0 {
			block, err := c.removeIPv6Block(vpc, i)
			if err != nil {
				return nil, err
			}
			c.Put(vpc)
			rendered := s.vpcBlock6(block, api.VpcCidrBlockStateCodeDisassociating)
			return &api.DisassociateVpcCidrBlockResult{VpcId: new(vpc.ID), Ipv6CidrBlockAssociation: &rendered}, nil
		}
		i := slices.IndexFunc(vpc.Blocks, has)
		block := vpc.Blocks[i]
		if i == 0 {
			return nil, aws.Errorf("OperationNotPermitted",
				"The vpc CIDR block with association ID %s may not be disassociated. It is the primary IPv4 CIDR "+
					"block of the VPC", id)
		}
		for _, subnet := range c.view().subnets(vpc.ID) {
			if subnet.CIDR.Overlaps(block.CIDR) {
				return nil, aws.Errorf("InvalidCidrBlock.InUse",
					"The vpc CIDR block with association ID %s is in use by %s.", id, subnet.ID)
			}
		}
		vpc.Blocks = slices.Delete(vpc.Blocks, i, i+1)
		c.dropLocalRoutes(vpc, block.CIDR)
		c.Put(vpc)
		rendered := vpcBlock(block, api.VpcCidrBlockStateCodeDisassociating)
		return &api.DisassociateVpcCidrBlockResult{VpcId: new(vpc.ID), CidrBlockAssociation: &rendered}, nil
	})
}
