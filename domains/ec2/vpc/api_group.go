package vpc

import (
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// DefaultGroup is the name of the security group that every VPC has.
const DefaultGroup = "default"

func (v *View) securityGroup(r *ec2api.SecurityGroup) api.SecurityGroup {
	return api.SecurityGroup{
		Description:         new(r.Description),
		GroupId:             new(r.ID),
		GroupName:           new(r.Name),
		IpPermissions:       permissions(r.Rules, false),
		IpPermissionsEgress: permissions(r.Rules, true),
		OwnerId:             new(r.Account),
		SecurityGroupArn:    new(v.s.region.ARN(r.Account, api.ResourceTypeSecurityGroup, r.ID)),
		Tags:                core.APITags(r.Tags),
		VpcId:               new(r.VPC),
	}
}

func groupListing(v *View) resource.Listing[api.SecurityGroup] {
	type group = api.SecurityGroup
	l := resource.Listing[group]{
		Operation: api.OpDescribeSecurityGroups,
		Param:     "groupIds",
		ID:        func(g *group) string { return *g.GroupId },
		Missing:   core.Kinds().OfRecord(ec2api.KindSecurityGroup).Missing,
		Tags:      func(g *group) []resource.Tag { return core.TagsOf(g.Tags) },
		Members:   "description=Description group-id=GroupId group-name=GroupName owner-id=OwnerId vpc-id=VpcId",
	}
	names := func(permissions []api.IpPermission) (out []string) {
		for _, p := range permissions {
			for _, r := range p.UserIdGroupPairs {
				if g := records.Find[ec2api.SecurityGroup](v.Snapshot, *r.GroupId); g != nil {
					out = append(out, g.Name)
				}
			}
		}
		return out
	}
	l.Filters = map[string]func(*group) []string{
		"ip-permission.group-name":        func(g *group) []string { return names(g.IpPermissions) },
		"egress.ip-permission.group-name": func(g *group) []string { return names(g.IpPermissionsEgress) },
	}
	const permissionFilters = `cidr=IpRanges.CidrIp ipv6-cidr=Ipv6Ranges.CidrIpv6
		prefix-list-id=PrefixListIds.PrefixListId group-id=UserIdGroupPairs.GroupId user-id=UserIdGroupPairs.UserId
		from-port=FromPort to-port=ToPort protocol=IpProtocol`
	for pair := range strings.FieldsSeq(permissionFilters) {
		filter, member, _ := strings.Cut(pair, "=")
		l.Members += " ip-permission." + filter + "=IpPermissions." + member
		l.Members += " egress.ip-permission." + filter + "=IpPermissionsEgress." + member
	}
	return l
}

// DescribeSecurityGroups lists the account's security groups. Names refer to the default VPC.
func (s *Service) DescribeSecurityGroups(ctx context.Context, call *aws.Call,
	in *api.DescribeSecurityGroupsRequest) (*api.DescribeSecurityGroupsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	query := core.Query{IDs: in.GroupIds, Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	pager := core.NewPager(s.deps.Sealer, call, groupListing(v), query)
	if len(in.GroupNames) == 0 {
		for g := range core.Candidates[ec2api.SecurityGroup](v.Snapshot, query) {
			pager.Add(v.securityGroup(g))
		}
	}
	vpc := resource.Value(ec2api.DefaultVPC(v.Snapshot))
	named := map[string]bool{} // by ID
	for _, name := range in.GroupNames {
		g := groupNamed(v.Snapshot, vpc.ID, name)
		if g == nil {
			return nil, aws.Errorf("InvalidGroup.NotFound",
				"The security group '%s' does not exist in default VPC '%s'", resource.Clip(name), vpc.ID)
		}
		if !named[g.ID] {
			named[g.ID] = true
			pager.Add(v.securityGroup(g))
		}
	}
	page, next, err := pager.Page()
	return &api.DescribeSecurityGroupsResult{SecurityGroups: page, NextToken: next}, err
}

// GetSecurityGroupsForVpc lists the security groups that interfaces in a VPC can use.
func (s *Service) GetSecurityGroupsForVpc(ctx context.Context, call *aws.Call,
	in *api.GetSecurityGroupsForVpcRequest) (*api.GetSecurityGroupsForVpcResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	if _, err := core.Find[ec2api.VPC](v.Snapshot, in.VpcId); err != nil {
		return nil, err
	}
	type group = api.SecurityGroupForVpc
	all := []group{}
	for g := range records.Each[ec2api.SecurityGroup](v.Snapshot) {
		if g.VPC == *in.VpcId {
			all = append(all, group{
				Description:  new(g.Description),
				GroupId:      new(g.ID),
				GroupName:    new(g.Name),
				OwnerId:      new(g.Account),
				PrimaryVpcId: new(g.VPC),
				Tags:         core.APITags(g.Tags),
			})
		}
	}
	l := resource.Listing[group]{
		Operation: api.OpGetSecurityGroupsForVpc,
		ID:        func(g *group) string { return *g.GroupId },
		Tags:      func(g *group) []resource.Tag { return core.TagsOf(g.Tags) },
		Members: "group-id=GroupId description=Description group-name=GroupName owner-id=OwnerId " +
			"primary-vpc-id=PrimaryVpcId",
	}
	query := core.Query{Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.List(s.deps.Sealer, call, l, query, all)
	return &api.GetSecurityGroupsForVpcResult{SecurityGroupForVpcs: page, NextToken: next}, err
}

// CreateSecurityGroup creates a group that allows all outbound and no inbound traffic.
func (s *Service) CreateSecurityGroup(ctx context.Context, call *aws.Call,
	in *api.CreateSecurityGroupRequest) (*api.CreateSecurityGroupResult, error) {
	groupName := resource.Value(in.GroupName)
	description := resource.Value(in.Description)
	if err := checkDescription(description); err != nil {
		return nil, err
	}
	switch {
	case description == "":
		return nil, aws.Errorf("MissingParameter", "The request must contain the parameter GroupDescription")
	case groupName == "" || checkDescription(groupName) != nil:
		return nil, aws.Errorf("InvalidParameterValue",
			"Value (%s) for parameter groupName is invalid. Character sets beyond ASCII are not supported.",
			resource.Clip(groupName))
	case len(groupName) > 3 && strings.EqualFold(groupName[:3], "sg-"):
		return nil, aws.Errorf("InvalidParameterValue",
			"Value (%s) for parameter groupName is invalid. Group names may not be in the format sg-*",
			resource.Clip(groupName))
	case strings.EqualFold(groupName, DefaultGroup):
		return nil, aws.Errorf("InvalidParameterValue", "Cannot use reserved security group name: default")
	}
	tags, err := core.TagsFor(api.ResourceTypeSecurityGroup, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateSecurityGroupResult, error) {
		vpc := c.DefaultVPC()
		if in.VpcId != nil {
			if vpc, err = core.Find[ec2api.VPC](c.Records, in.VpcId); err != nil {
				return nil, err
			}
		} else if vpc == nil {
			return nil, aws.Errorf("VPCIdNotSpecified", "No default VPC for this user")
		}
		if groupNamed(c.Records, vpc.ID, groupName) != nil {
			return nil, aws.Errorf("InvalidGroup.Duplicate", "The security group '%s' already exists for VPC '%s'",
				groupName, vpc.ID)
		}
		group := &ec2api.SecurityGroup{
			Head:        c.NewHead(ec2api.KindSecurityGroup, tags),
			VPC:         vpc.ID,
			Name:        groupName,
			Description: description,
			Rules:       []ec2api.Rule{allowAllEgress(false)},
		}
		if len(vpc.IPv6Blocks) > 0 {
			group.Rules = append(group.Rules, allowAllEgress(true))
		}
		c.Put(group)
		return &api.CreateSecurityGroupResult{
			GroupId: new(group.ID),
			SecurityGroupArn: new(s.region.ARN(group.Account, api.ResourceTypeSecurityGroup,
				group.ID)),
			Tags: core.TagsIfAny(tags),
		}, nil
	})
}

// groupNamed returns the security group with a name in a VPC, or nil. Names are case-insensitive. An exact match wins,
// because older VPCs can have names that differ only in case.
func groupNamed(b *records.Snapshot, vpc, name string) *ec2api.SecurityGroup {
	if g := ec2api.GroupNamed(b, vpc, name); g != nil {
		return g
	}
	return records.FindBy[ec2api.SecurityGroup](b, ec2api.ByGroupName.Is(vpc, strings.ToLower(name)))
}

// groupID returns the ID of the group that a request identifies by ID or, in the default VPC, by name.
func (c *Change) groupID(id, name *string) (*string, error) {
	if id != nil {
		return id, nil
	}
	if name == nil {
		return nil, aws.Errorf("MissingParameter", "The request must contain the parameter groupName or groupId")
	}
	if vpc := c.DefaultVPC(); vpc != nil {
		if g := groupNamed(c.Records, vpc.ID, *name); g != nil {
			return &g.ID, nil
		}
	}
	return nil, aws.Errorf("InvalidGroup.NotFound", "The security group '%s' does not exist", resource.Clip(*name))
}

// DeleteSecurityGroup deletes a group that no interface, endpoint or rule refers to.
func (s *Service) DeleteSecurityGroup(ctx context.Context, call *aws.Call,
	in *api.DeleteSecurityGroupRequest) (*api.DeleteSecurityGroupResult, error) {
	return update(ctx, s, call, func(c *Change) (*api.DeleteSecurityGroupResult, error) {
		id, err := c.groupID(in.GroupId, in.GroupName)
		if err != nil {
			return nil, err
		}
		group, err := core.Find[ec2api.SecurityGroup](c.Records, id)
		if err != nil {
			return nil, err
		}
		if group.Name == DefaultGroup {
			return nil, aws.Errorf("CannotDelete",
				"the specified group: \"%s\" name: \"default\" cannot be deleted by a user", group.ID)
		}
		if by := c.groupDependent(group); by != "" {
			return nil, aws.Errorf("DependencyViolation", "resource %s has a dependent object: %s", group.ID, by)
		}
		c.Delete(group)
		return &api.DeleteSecurityGroupResult{GroupId: new(group.ID), Return: new(true)}, nil
	})
}

// groupDependent returns the ID of a resource that prevents the deletion of a group, or "".
func (c *Change) groupDependent(group *ec2api.SecurityGroup) string {
	if i := records.FindBy[ec2api.Interface](c.Records, ec2api.ByGroup.Is(group.ID)); i != nil {
		return i.ID
	}
	if e := records.First(c.Records,
		func(e *ec2api.Endpoint) bool { return slices.Contains(e.Groups, group.ID) }); e != nil {
		return e.ID
	}
	if g := records.FindBy[ec2api.SecurityGroup](c.Records, ec2api.ByGroup.Is(group.ID)); g != nil {
		return g.ID
	}
	return ""
}

// DescribeSecurityGroupReferences lists the peered VPCs whose rules refer to the account's groups.
func (s *Service) DescribeSecurityGroupReferences(ctx context.Context, call *aws.Call,
	in *api.DescribeSecurityGroupReferencesRequest) (*api.DescribeSecurityGroupReferencesResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	out := []api.SecurityGroupReference{}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(in.GroupId))) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		group, err := core.Find[ec2api.SecurityGroup](v.Snapshot, &id)
		if err != nil {
			return nil, err
		}
		for _, b := range s.store.Snapshots() {
			for g := range records.Where[ec2api.SecurityGroup](b, ec2api.ByGroup.Is(id)) {
				if g.VPC == group.VPC {
					continue
				}
				if p := s.activePeering(g.VPC, group.VPC); p != nil {
					out = append(out, api.SecurityGroupReference{
						GroupId:                &id,
						ReferencingVpcId:       new(g.VPC),
						VpcPeeringConnectionId: new(p.ID),
					})
				}
			}
		}
	}
	return &api.DescribeSecurityGroupReferencesResult{SecurityGroupReferenceSet: out}, nil
}
