package vpc

import (
	"context"
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func ruleListing() resource.Listing[api.SecurityGroupRule] {
	type rule = api.SecurityGroupRule
	return resource.Listing[rule]{
		Operation: api.OpDescribeSecurityGroupRules,
		Param:     "securityGroupRuleIds",
		ID:        func(r *rule) string { return *r.SecurityGroupRuleId },
		Missing:   ruleNotFound,
		Tags:      func(r *rule) []resource.Tag { return core.TagsOf(r.Tags) },
		Members:   "group-id=GroupId security-group-rule-id=SecurityGroupRuleId",
	}
}

// ruleNotFound returns the error for an unknown rule ID. Rules are stored in their group and have no record kind.
func ruleNotFound(id string) *aws.Error {
	return core.NotFound("", id)
}

// DescribeSecurityGroupRules lists the rules of the account's groups.
func (s *Service) DescribeSecurityGroupRules(ctx context.Context, call *aws.Call,
	in *api.DescribeSecurityGroupRulesRequest) (*api.DescribeSecurityGroupRulesResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	query := core.Query{
		IDs:        in.SecurityGroupRuleIds,
		Filters:    in.Filters,
		MaxResults: in.MaxResults,
		NextToken:  in.NextToken,
	}
	pager := core.NewPager(s.deps.Sealer, call, ruleListing(), query)
	for g := range v.groupsWithRules(in) {
		for _, r := range g.Rules {
			pager.Add(s.apiRule(g, r))
		}
	}
	page, next, err := pager.Page()
	return &api.DescribeSecurityGroupRulesResult{SecurityGroupRules: page, NextToken: next}, err
}

// groupsWithRules yields the groups whose rules a request can match.
func (v *View) groupsWithRules(in *api.DescribeSecurityGroupRulesRequest) iter.Seq[*ec2api.SecurityGroup] {
	if len(in.SecurityGroupRuleIds) == 0 {
		return core.Candidates[ec2api.SecurityGroup](v.Snapshot, core.Query{Filters: in.Filters})
	}
	groups := map[string]*ec2api.SecurityGroup{}
	for _, id := range in.SecurityGroupRuleIds {
		if g := records.FindBy[ec2api.SecurityGroup](v.Snapshot, ec2api.ByRule.Is(id)); g != nil {
			groups[g.ID] = g
		}
	}
	return maps.Values(groups)
}

// ruleRequest holds the parameters that the ingress and egress operations have in common.
type ruleRequest struct {
	egress      bool
	id, name    *string // of the group
	permissions []api.IpPermission
	rules       []string // ids
	tags        []api.TagSpecification
}

// single adds the permission that a request specifies with top-level parameters.
func (r ruleRequest) single(protocol *string, from, to *int32, cidr, source *string) ruleRequest {
	if protocol == nil && cidr == nil && source == nil {
		return r
	}
	p := api.IpPermission{IpProtocol: protocol, FromPort: from, ToPort: to}
	if protocol == nil {
		p.IpProtocol = new(allProtocols)
	}
	if cidr != nil {
		p.IpRanges = []api.IpRange{{CidrIp: cidr}}
	}
	if source != nil {
		p.UserIdGroupPairs = []api.UserIdGroupPair{{GroupName: source}}
	}
	r.permissions = append(slices.Clone(r.permissions), p)
	return r
}

// AuthorizeSecurityGroupIngress adds inbound rules.
func (s *Service) AuthorizeSecurityGroupIngress(ctx context.Context, call *aws.Call,
	in *api.AuthorizeSecurityGroupIngressRequest) (*api.AuthorizeSecurityGroupIngressResult, error) {
	r := ruleRequest{false, in.GroupId, in.GroupName, in.IpPermissions, nil, in.TagSpecifications}
	rules, err := s.authorize(ctx, call,
		r.single(in.IpProtocol, in.FromPort, in.ToPort, in.CidrIp, in.SourceSecurityGroupName))
	return &api.AuthorizeSecurityGroupIngressResult{Return: new(true), SecurityGroupRules: resource.Value(rules)}, err
}

// AuthorizeSecurityGroupEgress adds outbound rules.
func (s *Service) AuthorizeSecurityGroupEgress(ctx context.Context, call *aws.Call,
	in *api.AuthorizeSecurityGroupEgressRequest) (*api.AuthorizeSecurityGroupEgressResult, error) {
	r := ruleRequest{true, in.GroupId, nil, in.IpPermissions, nil, in.TagSpecifications}
	rules, err := s.authorize(ctx, call,
		r.single(in.IpProtocol, in.FromPort, in.ToPort, in.CidrIp, in.SourceSecurityGroupName))
	return &api.AuthorizeSecurityGroupEgressResult{Return: new(true), SecurityGroupRules: resource.Value(rules)}, err
}

// authorize adds all the rules of a request, or none.
func (s *Service) authorize(ctx context.Context, call *aws.Call, in ruleRequest) (*[]api.SecurityGroupRule, error) {
	tags, err := core.TagsFor(api.ResourceTypeSecurityGroupRule, in.tags)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*[]api.SecurityGroupRule, error) {
		group, err := c.editGroup(in)
		if err != nil {
			return nil, err
		}
		rules, err := c.rulesOf(group, in.egress, in.permissions)
		if err != nil {
			return nil, err
		}
		out := []api.SecurityGroupRule{}
		for _, r := range rules {
			if slices.ContainsFunc(group.Rules, func(o ec2api.Rule) bool { return sameRule(o, r) }) {
				return nil, aws.Errorf("InvalidPermission.Duplicate", "the specified rule \"%s\" already exists",
					describeRule(r))
			}
			r.Tags = tags
			group.Rules = append(group.Rules, r)
			out = append(out, s.apiRule(group, r))
		}
		if err := c.checkRules(group); err != nil {
			return nil, err
		}
		c.Put(group)
		return &out, nil
	})
}

func (c *Change) editGroup(in ruleRequest) (*ec2api.SecurityGroup, error) {
	id, err := c.groupID(in.id, in.name)
	if err != nil {
		return nil, err
	}
	return core.Edit[ec2api.SecurityGroup](c.Change, id)
}

// ruleCount counts rules, routes or ACL entries by IP version. Each version has its own limit.
type ruleCount struct{ ipv4, ipv6 int }

// add counts one rule. A prefix list counts as its maximum size. A rule with neither a range nor a list refers to a
// security group, and counts for both versions.
func (w *ruleCount) add(cidr netip.Prefix, l *ec2api.PrefixList) {
	switch {
	case l != nil && l.IPv6:
		w.ipv6 += int(l.MaxEntries)
	case l != nil:
		w.ipv4 += int(l.MaxEntries)
	case !cidr.IsValid():
		w.ipv4++
		w.ipv6++
	case cidr.Addr().Is6():
		w.ipv6++
	default:
		w.ipv4++
	}
}

func (w *ruleCount) over(maximum int) bool { return max(w.ipv4, w.ipv6) > maximum }

func (c *Change) checkRules(group *ec2api.SecurityGroup) error {
	var in, out ruleCount
	for _, r := range group.Rules {
		side := &in
		if r.Egress {
			side = &out
		}
		side.add(r.CIDR, records.Find[ec2api.PrefixList](c.Records, r.PrefixList))
	}
	if in.over(maxRules) || out.over(maxRules) {
		return aws.Errorf("RulesPerSecurityGroupLimitExceeded",
			"The maximum number of rules per security group has been reached: %d for IPv4 and %d for IPv6 in each "+
				"direction. A prefix list counts as its maximum number of entries.", maxRules, maxRules)
	}
	return nil
}

// RevokeSecurityGroupIngress deletes inbound rules.
func (s *Service) RevokeSecurityGroupIngress(ctx context.Context, call *aws.Call,
	in *api.RevokeSecurityGroupIngressRequest) (*api.RevokeSecurityGroupIngressResult, error) {
	r := ruleRequest{false, in.GroupId, in.GroupName, in.IpPermissions, in.SecurityGroupRuleIds, nil}
	deleted, err := s.revoke(ctx, call,
		r.single(in.IpProtocol, in.FromPort, in.ToPort, in.CidrIp, in.SourceSecurityGroupName))
	if err != nil {
		return nil, err
	}
	return &api.RevokeSecurityGroupIngressResult{
		Return:                    new(true),
		RevokedSecurityGroupRules: deleted.rules,
		UnknownIpPermissions:      deleted.unknown,
	}, nil
}

// RevokeSecurityGroupEgress deletes outbound rules.
func (s *Service) RevokeSecurityGroupEgress(ctx context.Context, call *aws.Call,
	in *api.RevokeSecurityGroupEgressRequest) (*api.RevokeSecurityGroupEgressResult, error) {
	r := ruleRequest{true, in.GroupId, nil, in.IpPermissions, in.SecurityGroupRuleIds, nil}
	deleted, err := s.revoke(ctx, call,
		r.single(in.IpProtocol, in.FromPort, in.ToPort, in.CidrIp, in.SourceSecurityGroupName))
	if err != nil {
		return nil, err
	}
	return &api.RevokeSecurityGroupEgressResult{
		Return:                    new(true),
		RevokedSecurityGroupRules: deleted.rules,
		UnknownIpPermissions:      deleted.unknown,
	}, nil
}

// revoked is the result of revoke.
type revoked struct {
	rules   []api.RevokedSecurityGroupRule
	unknown []api.IpPermission
}

// revoke deletes rules by ID or by content. An unknown rule fails the whole call, except in the default VPC, where AWS
// lists unknown rules in the response.
func (s *Service) revoke(ctx context.Context, call *aws.Call, in ruleRequest) (*revoked, error) {
	return update(ctx, s, call, func(c *Change) (*revoked, error) {
		group, err := c.editGroup(in)
		if err != nil {
			return nil, err
		}
		out := &revoked{rules: []api.RevokedSecurityGroupRule{}, unknown: []api.IpPermission{}}
		remove := func(i int) {
			r := s.apiRule(group, group.Rules[i])
			deleted := api.RevokedSecurityGroupRule{
				CidrIpv4:            r.CidrIpv4,
				CidrIpv6:            r.CidrIpv6,
				Description:         r.Description,
				FromPort:            r.FromPort,
				ToPort:              r.ToPort,
				GroupId:             r.GroupId,
				IpProtocol:          r.IpProtocol,
				IsEgress:            r.IsEgress,
				PrefixListId:        r.PrefixListId,
				SecurityGroupRuleId: r.SecurityGroupRuleId,
			}
			if r.ReferencedGroupInfo != nil {
				deleted.ReferencedGroupId = r.ReferencedGroupInfo.GroupId
			}
			out.rules = append(out.rules, deleted)
			group.Rules = slices.Delete(group.Rules, i, i+1)
		}
		for _, id := range in.rules {
			i := slices.IndexFunc(group.Rules, func(r ec2api.Rule) bool { return r.ID == id && r.Egress == in.egress })
			if i < 0 {
				return nil, ruleNotFound(id)
			}
			remove(i)
		}
		if len(in.rules) > 0 && len(in.permissions) == 0 {
			c.Put(group)
			return out, nil
		}
		rules, err := c.rulesOf(group, in.egress, in.permissions)
		if err != nil {
			return nil, err
		}
		vpc := records.Find[ec2api.VPC](c.Records, group.VPC)
		for _, r := range rules {
			i := slices.IndexFunc(group.Rules, func(o ec2api.Rule) bool { return sameRule(o, r) })
			switch {
			case i >= 0:
				remove(i)
			case vpc != nil && vpc.Default:
				out.unknown = append(out.unknown, permissions([]ec2api.Rule{r}, in.egress)...)
			default:
				return nil, aws.Errorf("InvalidPermission.NotFound",
					"The specified rule does not exist in this security group.")
			}
		}
		c.Put(group)
		return out, nil
	})
}

// EditRule returns an editable copy of a rule's security group and the rule's index in it.
func (c *Change) EditRule(id string) (*ec2api.SecurityGroup, int, error) {
	has := func(r ec2api.Rule) bool { return r.ID == id }
	found := records.FindBy[ec2api.SecurityGroup](c.Records, ec2api.ByRule.Is(id))
	if found == nil {
		return nil, 0, ruleNotFound(id)
	}
	group, err := core.Edit[ec2api.SecurityGroup](c.Change, &found.ID)
	if err != nil {
		return nil, 0, err
	}
	return group, slices.IndexFunc(group.Rules, has), nil
}

// ModifySecurityGroupRules changes all the rules of a request, or none. The rules keep their IDs.
func (s *Service) ModifySecurityGroupRules(ctx context.Context, call *aws.Call,
	in *api.ModifySecurityGroupRulesRequest) (*api.ModifySecurityGroupRulesResult, error) {
	return update(ctx, s, call, func(c *Change) (*api.ModifySecurityGroupRulesResult, error) {
		group, err := core.Edit[ec2api.SecurityGroup](c.Change, in.GroupId)
		if err != nil {
			return nil, err
		}
		for _, u := range in.SecurityGroupRules {
			i := slices.IndexFunc(group.Rules,
				func(r ec2api.Rule) bool { return r.ID == resource.Value(u.SecurityGroupRuleId) })
			if i < 0 {
				return nil, ruleNotFound(resource.Value(u.SecurityGroupRuleId))
			}
			previous := group.Rules[i]
			rules, err := c.rulesOf(group, previous.Egress,
				[]api.IpPermission{permissionOf(resource.Value(u.SecurityGroupRule))})
			if err != nil {
				return nil, err
			}
			if len(rules) != 1 {
				return nil, aws.Errorf("InvalidParameterCombination",
					"A rule must have exactly one of cidrIpv4, cidrIpv6, prefixListId and referencedGroupId.")
			}
			next := rules[0]
			next.ID, next.Tags = previous.ID, previous.Tags
			group.Rules[i] = next
			if slices.ContainsFunc(group.Rules,
				func(o ec2api.Rule) bool { return o.ID != next.ID && sameRule(o, next) }) {
				return nil, aws.Errorf("InvalidPermission.Duplicate", "the specified rule \"%s\" already exists",
					describeRule(next))
			}
		}
		if err := c.checkRules(group); err != nil {
			return nil, err
		}
		c.Put(group)
		return &api.ModifySecurityGroupRulesResult{Return: new(true)}, nil
	})
}

// permissionOf converts a rule in a request to a permission.
func permissionOf(r api.SecurityGroupRuleRequest) api.IpPermission {
	p := api.IpPermission{IpProtocol: r.IpProtocol, FromPort: r.FromPort, ToPort: r.ToPort}
	if r.CidrIpv4 != nil {
		p.IpRanges = []api.IpRange{{CidrIp: r.CidrIpv4, Description: r.Description}}
	}
	if r.CidrIpv6 != nil {
		p.Ipv6Ranges = []api.Ipv6Range{{CidrIpv6: r.CidrIpv6, Description: r.Description}}
	}
	if r.PrefixListId != nil {
		p.PrefixListIds = []api.PrefixListId{{PrefixListId: r.PrefixListId, Description: r.Description}}
	}
	if r.ReferencedGroupId != nil {
		p.UserIdGroupPairs = []api.UserIdGroupPair{{GroupId: r.ReferencedGroupId, Description: r.Description}}
	}
	return p
}

// UpdateSecurityGroupRuleDescriptionsIngress changes the descriptions of inbound rules.
func (s *Service) UpdateSecurityGroupRuleDescriptionsIngress(ctx context.Context, call *aws.Call,
	in *api.UpdateSecurityGroupRuleDescriptionsIngressRequest,
) (*api.UpdateSecurityGroupRuleDescriptionsIngressResult, error) {
	err := s.updateRuleDescriptions(ctx, call, ruleRequest{
		egress:      false,
		id:          in.GroupId,
		name:        in.GroupName,
		permissions: in.IpPermissions,
	}, in.SecurityGroupRuleDescriptions)
	return &api.UpdateSecurityGroupRuleDescriptionsIngressResult{Return: new(true)}, err
}

// UpdateSecurityGroupRuleDescriptionsEgress changes the descriptions of outbound rules.
func (s *Service) UpdateSecurityGroupRuleDescriptionsEgress(ctx context.Context, call *aws.Call,
	in *api.UpdateSecurityGroupRuleDescriptionsEgressRequest,
) (*api.UpdateSecurityGroupRuleDescriptionsEgressResult, error) {
	err := s.updateRuleDescriptions(ctx, call, ruleRequest{
		egress:      true,
		id:          in.GroupId,
		name:        in.GroupName,
		permissions: in.IpPermissions,
	}, in.SecurityGroupRuleDescriptions)
	return &api.UpdateSecurityGroupRuleDescriptionsEgressResult{Return: new(true)}, err
}

func (s *Service) updateRuleDescriptions(ctx context.Context, call *aws.Call, in ruleRequest,
	byID []api.SecurityGroupRuleDescription) error {
	_, err := update(ctx, s, call, func(c *Change) (*core.None, error) {
		group, err := c.editGroup(in)
		if err != nil {
			return nil, err
		}
		for _, d := range byID {
			i := slices.IndexFunc(group.Rules, func(r ec2api.Rule) bool {
				return r.ID == resource.Value(d.SecurityGroupRuleId) && r.Egress == in.egress
			})
			if i < 0 {
				return nil, ruleNotFound(resource.Value(d.SecurityGroupRuleId))
			}
			if err := checkDescription(resource.Value(d.Description)); err != nil {
				return nil, err
			}
			group.Rules[i].Description = resource.Value(d.Description)
		}
		if len(byID) == 0 || len(in.permissions) > 0 {
			rules, err := c.rulesOf(group, in.egress, in.permissions)
			if err != nil {
				return nil, err
			}
			for _, r := range rules {
				i := slices.IndexFunc(group.Rules, func(o ec2api.Rule) bool { return sameRule(o, r) })
				if i < 0 {
					return nil, aws.Errorf("InvalidPermission.NotFound",
						"The specified rule does not exist in this security group.")
				}
				group.Rules[i].Description = r.Description
			}
		}
		c.Put(group)
		return &core.None{}, nil
	})
	return err
}
