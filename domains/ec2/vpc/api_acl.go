package vpc

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// lastEntry is the rule number of the final deny entry of every ACL. The IPv6 entry has the next number.
	lastEntry = 32767
	// maxACLEntries is the limit on other entries, for each direction and IP version.
	maxACLEntries = 20
	// maxACLs is the limit for one VPC.
	maxACLs = 200
)

func (v *View) networkACL(r *ec2api.NetworkACL) api.NetworkAcl {
	out := api.NetworkAcl{
		Associations: []api.NetworkAclAssociation{},
		IsDefault:    new(r.Default),
		NetworkAclId: new(r.ID),
		OwnerId:      new(r.Account),
		Tags:         core.APITags(r.Tags),
		VpcId:        new(r.VPC),
	}
	for _, subnet := range v.subnets(r.VPC) {
		if subnet.ACL == r.ID {
			out.Associations = append(out.Associations, api.NetworkAclAssociation{
				NetworkAclAssociationId: new(subnet.ACLAssociation),
				NetworkAclId:            new(r.ID),
				SubnetId:                new(subnet.ID),
			})
		}
	}
	slices.SortFunc(out.Associations,
		func(a, b api.NetworkAclAssociation) int { return strings.Compare(*a.SubnetId, *b.SubnetId) })
	entries := slices.Clone(r.Entries)
	for _, egress := range []bool{false, true} {
		last := allowAll(lastEntry, egress, false)
		last.Allow = false
		entries = append(entries, last)
		if vpc := records.Find[ec2api.VPC](v.Snapshot, r.VPC); vpc != nil && len(vpc.IPv6Blocks) > 0 {
			last.Number, last.CIDR = lastEntry+1, anyIPv6()
			entries = append(entries, last)
		}
	}
	slices.SortStableFunc(entries, func(a, b ec2api.ACLEntry) int {
		if a.Egress != b.Egress {
			if a.Egress {
				return -1
			}
			return 1
		}
		return int(a.Number - b.Number)
	})
	for _, e := range entries {
		out.Entries = append(out.Entries, aclEntry(e))
	}
	return out
}

// allowAll returns an ACL entry that allows all IPv4 or all IPv6 traffic.
func allowAll(number int32, egress, ipv6 bool) ec2api.ACLEntry {
	e := ec2api.ACLEntry{
		Number:   number,
		Egress:   egress,
		Allow:    true,
		Protocol: allProtocols,
		CIDR:     netip.PrefixFrom(netip.IPv4Unspecified(), 0),
	}
	if ipv6 {
		e.CIDR = anyIPv6()
	}
	return e
}

func aclEntry(e ec2api.ACLEntry) api.NetworkAclEntry {
	out := api.NetworkAclEntry{
		Egress:     new(e.Egress),
		Protocol:   new(e.Protocol),
		RuleAction: new(api.RuleActionDeny),
		RuleNumber: new(e.Number),
	}
	if e.Allow {
		out.RuleAction = new(api.RuleActionAllow)
	}
	if e.CIDR.Addr().Is4() {
		out.CidrBlock = new(e.CIDR.String())
	} else {
		out.Ipv6CidrBlock = new(e.CIDR.String())
	}
	if e.FromPort != nil {
		out.PortRange = &api.PortRange{From: e.FromPort, To: e.ToPort}
	}
	if e.ICMPType != nil {
		out.IcmpTypeCode = &api.IcmpTypeCode{Type: e.ICMPType, Code: e.ICMPCode}
	}
	return out
}

func aclListing() resource.Listing[api.NetworkAcl] {
	type acl = api.NetworkAcl
	return resource.Listing[acl]{
		Operation: api.OpDescribeNetworkAcls,
		Param:     "networkAclIds",
		ID:        func(a *acl) string { return *a.NetworkAclId },
		Missing:   core.Kinds().OfRecord(ec2api.KindNetworkACL).Missing,
		Tags:      func(a *acl) []resource.Tag { return core.TagsOf(a.Tags) },
		Members: "default=IsDefault network-acl-id=NetworkAclId owner-id=OwnerId vpc-id=VpcId " +
			"association.association-id=Associations.NetworkAclAssociationId " +
			"association.network-acl-id=Associations.NetworkAclId association.subnet-id=Associations.SubnetId " +
			"entry.cidr=Entries.CidrBlock entry.ipv6-cidr=Entries.Ipv6CidrBlock entry.protocol=Entries.Protocol " +
			"entry.rule-action=Entries.RuleAction entry.egress=Entries.Egress entry.rule-number=Entries.RuleNumber " +
			"entry.icmp.code=Entries.IcmpTypeCode.Code entry.icmp.type=Entries.IcmpTypeCode.Type " +
			"entry.port-range.from=Entries.PortRange.From entry.port-range.to=Entries.PortRange.To",
	}
}

// DescribeNetworkAcls lists the account's ACLs.
func (s *Service) DescribeNetworkAcls(ctx context.Context, call *aws.Call,
	in *api.DescribeNetworkAclsRequest) (*api.DescribeNetworkAclsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	query := core.Query{IDs: in.NetworkAclIds, Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.ListRecords(s.deps.Sealer, call, aclListing(), query, v.Snapshot, v.networkACL)
	return &api.DescribeNetworkAclsResult{NetworkAcls: page, NextToken: next}, err
}

// CreateNetworkAcl creates an ACL that denies all traffic.
func (s *Service) CreateNetworkAcl(ctx context.Context, call *aws.Call,
	in *api.CreateNetworkAclRequest) (*api.CreateNetworkAclResult, error) {
	tags, err := core.TagsFor(api.ResourceTypeNetworkAcl, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateNetworkAclResult, error) {
		acl := &ec2api.NetworkACL{Head: c.NewHead(ec2api.KindNetworkACL, tags), VPC: resource.Value(in.VpcId)}
		if _, err := core.Find[ec2api.VPC](c.Records, in.VpcId); err != nil {
			return nil, err
		}
		created, err := resource.Once(c.Tx, c.Call, "ec2 "+api.OpCreateNetworkAcl, in.ClientToken, in, acl)
		if err != nil {
			return nil, err
		}
		if created == nil {
			n := records.Count[ec2api.NetworkACL](c.Records, ec2api.ByVPC.Is(acl.VPC))
			if n >= maxACLs {
				return nil, aws.Errorf("NetworkAclLimitExceeded",
					"The maximum number of network ACLs has been reached: the limit is %d per VPC.", maxACLs)
			}
			created = acl
			c.Put(acl)
		}
		rendered := c.view().networkACL(created)
		return &api.CreateNetworkAclResult{NetworkAcl: &rendered, ClientToken: in.ClientToken}, nil
	})
}

// DeleteNetworkAcl deletes an ACL that no subnet uses.
func (s *Service) DeleteNetworkAcl(ctx context.Context, call *aws.Call,
	in *api.DeleteNetworkAclRequest) (*core.None, error) {
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		acl, err := core.Find[ec2api.NetworkACL](c.Records, in.NetworkAclId)
		if err != nil {
			return nil, err
		}
		if acl.Default {
			return nil, aws.Errorf("InvalidParameterValue", "cannot delete default network ACL %s", acl.ID)
		}
		if subnet := records.First(c.Records, func(n *ec2api.Subnet) bool { return n.ACL == acl.ID }); subnet != nil {
			return nil, aws.Errorf("DependencyViolation",
				"The networkAcl '%s' has dependencies and cannot be deleted: %s.", acl.ID, subnet.ID)
		}
		c.Delete(acl)
		return &core.None{}, nil
	})
}

// parseACLEntry validates the ACL entry in a request.
func parseACLEntry(in *api.CreateNetworkAclEntryRequest) (ec2api.ACLEntry, error) {
	e := ec2api.ACLEntry{
		Number: resource.Value(in.RuleNumber),
		Egress: resource.Value(in.Egress),
		Allow:  resource.Value(in.RuleAction) == api.RuleActionAllow,
	}
	if e.Number < 1 || e.Number >= lastEntry {
		return e, aws.Errorf("InvalidParameterValue",
			"Value (%d) for parameter ruleNumber is invalid. It must be between 1 and %d.", e.Number, lastEntry-1)
	}
	if (in.CidrBlock == nil) == (in.Ipv6CidrBlock == nil) {
		return e, aws.Errorf("InvalidParameterCombination", "The request must have either cidrBlock or ipv6CidrBlock.")
	}
	given := in.CidrBlock
	if given == nil {
		given = in.Ipv6CidrBlock
	}
	e.CIDR = peerCIDR(given, in.CidrBlock == nil)
	if !e.CIDR.IsValid() {
		return e, aws.Errorf("InvalidParameterValue", "CIDR block %s is malformed", resource.Clip(*given))
	}
	protocol, err := protocolOf(resource.Value(in.Protocol))
	if err != nil {
		return e, err
	}
	e.Protocol = protocolNumber(protocol)
	switch protocol {
	case "tcp", "udp":
		r := resource.Value(in.PortRange)
		if e.FromPort, e.ToPort, err = portsOf(protocol, r.From, r.To); err != nil {
			return e, err
		}
	case "icmp", "icmpv6":
		if protocol == "icmpv6" && e.CIDR.Addr().Is4() {
			break // all types, regardless of the request
		}
		if in.IcmpTypeCode == nil {
			return e, aws.Errorf("MissingParameter", "The request must contain the parameter icmpTypeCode")
		}
		e.ICMPType, e.ICMPCode, err = portsOf(protocol, in.IcmpTypeCode.Type, in.IcmpTypeCode.Code)
	}
	return e, err
}

// protocolNumber converts a protocol name to the number that ACLs use.
func protocolNumber(name string) string {
	if n, ok := map[string]int{"icmp": 1, "tcp": 6, "udp": 17, "icmpv6": 58}[name]; ok {
		return strconv.Itoa(n)
	}
	return name
}

// CreateNetworkAclEntry adds an entry.
func (s *Service) CreateNetworkAclEntry(ctx context.Context, call *aws.Call,
	in *api.CreateNetworkAclEntryRequest) (*core.None, error) {
	e, err := parseACLEntry(in)
	if err != nil {
		return nil, err
	}
	return s.changeEntry(ctx, call, in.NetworkAclId, e, func(acl *ec2api.NetworkACL, i int) error {
		if i >= 0 {
			return aws.Errorf("NetworkAclEntryAlreadyExists", "The network acl entry identified by %d already exists.",
				e.Number)
		}
		acl.Entries = append(acl.Entries, e)
		return checkEntries(acl, e.Egress)
	})
}

// ReplaceNetworkAclEntry replaces the entry with the same rule number and direction.
func (s *Service) ReplaceNetworkAclEntry(ctx context.Context, call *aws.Call,
	in *api.ReplaceNetworkAclEntryRequest) (*core.None, error) {
	e, err := parseACLEntry((*api.CreateNetworkAclEntryRequest)(in))
	if err != nil {
		return nil, err
	}
	return s.changeEntry(ctx, call, in.NetworkAclId, e, func(acl *ec2api.NetworkACL, i int) error {
		if i < 0 {
			return entryNotFound(e, acl)
		}
		acl.Entries[i] = e
		return checkEntries(acl, e.Egress)
	})
}

// checkEntries rejects an ACL with too many entries in one direction.
func checkEntries(acl *ec2api.NetworkACL, egress bool) error {
	var all ruleCount
	for _, e := range acl.Entries {
		if e.Egress == egress {
			all.add(e.CIDR, nil)
		}
	}
	if all.over(maxACLEntries) {
		return aws.Errorf("NetworkAclEntryLimitExceeded",
			"The maximum number of network ACL entries has been reached: %d for IPv4 and %d for IPv6 in each "+
				"direction.", maxACLEntries, maxACLEntries)
	}
	return nil
}

// DeleteNetworkAclEntry deletes an entry.
func (s *Service) DeleteNetworkAclEntry(ctx context.Context, call *aws.Call,
	in *api.DeleteNetworkAclEntryRequest) (*core.None, error) {
	e := ec2api.ACLEntry{Number: resource.Value(in.RuleNumber), Egress: resource.Value(in.Egress)}
	return s.changeEntry(ctx, call, in.NetworkAclId, e, func(acl *ec2api.NetworkACL, i int) error {
		if i < 0 {
			return entryNotFound(e, acl)
		}
		acl.Entries = slices.Delete(acl.Entries, i, i+1)
		return nil
	})
}

func entryNotFound(e ec2api.ACLEntry, acl *ec2api.NetworkACL) error {
	return aws.Errorf("InvalidNetworkAclEntry.NotFound",
		"The specified entry with rule number %d and egress %t does not exist in network ACL %s.", e.Number, e.Egress,
		acl.ID)
}

// changeEntry modifies an ACL. do receives the index of the entry with e's number and direction, or -1.
func (s *Service) changeEntry(ctx context.Context, call *aws.Call, id *string, e ec2api.ACLEntry,
	do func(acl *ec2api.NetworkACL, i int) error) (*core.None, error) {
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		acl, err := core.Edit[ec2api.NetworkACL](c.Change, id)
		if err != nil {
			return nil, err
		}
		if err := do(acl, slices.IndexFunc(acl.Entries,
			func(o ec2api.ACLEntry) bool { return o.Number == e.Number && o.Egress == e.Egress })); err != nil {
			return nil, err
		}
		c.Put(acl)
		return &core.None{}, nil
	})
}

// ReplaceNetworkAclAssociation associates a subnet with another ACL.
func (s *Service) ReplaceNetworkAclAssociation(ctx context.Context, call *aws.Call,
	in *api.ReplaceNetworkAclAssociationRequest) (*api.ReplaceNetworkAclAssociationResult, error) {
	return update(ctx, s, call, func(c *Change) (*api.ReplaceNetworkAclAssociationResult, error) {
		acl, err := core.Find[ec2api.NetworkACL](c.Records, in.NetworkAclId)
		if err != nil {
			return nil, err
		}
		found := records.First(c.Records,
			func(n *ec2api.Subnet) bool { return n.ACLAssociation == resource.Value(in.AssociationId) })
		if found == nil {
			return nil, core.AssociationNotFound(resource.Value(in.AssociationId))
		}
		if found.VPC != acl.VPC {
			return nil, aws.Errorf("InvalidParameterValue", "Network ACL %s and subnet %s belong to different networks",
				acl.ID, found.ID)
		}
		subnet, err := core.Edit[ec2api.Subnet](c.Change, &found.ID)
		if err != nil {
			return nil, err
		}
		subnet.ACL, subnet.ACLAssociation = acl.ID, resource.NewID("aclassoc-")
		c.Put(subnet)
		return &api.ReplaceNetworkAclAssociationResult{NewAssociationId: new(subnet.ACLAssociation)}, nil
	})
}
