package rds

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const maxSubnets = 20

func zonesOf(subnets []subnet) (zones []string) {
	for _, n := range subnets {
		zones = append(zones, n.Zone)
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}

func (g *group) subnetView(call *aws.Call) *api.DBSubnetGroup {
	out := &api.DBSubnetGroup{DBSubnetGroupName: &g.Name, DBSubnetGroupArn: new(subnetGroups.arn(call, g.Name)),
		DBSubnetGroupDescription: &g.Description, VpcId: &g.VPC, SubnetGroupStatus: new("Complete"),
		SupportedNetworkTypes: []string{"IPV4"}}
	for _, n := range g.Subnets {
		out.Subnets = append(out.Subnets, api.Subnet{SubnetIdentifier: &n.ID, SubnetStatus: new("Active"),
			SubnetAvailabilityZone: &api.AvailabilityZone{Name: &n.Zone}})
	}
	return out
}

func (s *Service) setSubnets(g *group, network *records.Snapshot, ids []string) error {
	if len(ids) > maxSubnets {
		return aws.Errorf(api.CodeDBSubnetQuotaExceededFault, "A DB subnet group can have at most %d subnets.",
			maxSubnets)
	}
	g.Subnets = nil
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		found := records.Find[ec2api.Subnet](network, id)
		if found == nil || g.VPC != "" && found.VPC != g.VPC {
			return aws.Errorf(api.CodeInvalidSubnet, "The subnet %s does not exist in the group's VPC.", resource.Clip(id))
		}
		g.VPC, g.Subnets = found.VPC, append(g.Subnets, subnet{id, found.Zone})
	}
	if zones := zonesOf(g.Subnets); len(zones) < min(2, len(s.Zones)) {
		return aws.Errorf(api.CodeDBSubnetGroupDoesNotCoverEnoughAZs, "The DB subnet group doesn't meet Availability Zone "+
			"(AZ) coverage requirement. Current AZ coverage: %s. Add subnets to cover at least 2 AZs.", strings.Join(zones, ", "))
	}
	return nil
}

// keepDefaultSubnetGroup gives the group "default" the default subnets as they are now.
func (c *change) keepDefaultSubnetGroup() error {
	var ids []string
	for n := range records.Each[ec2api.Subnet](c.network) {
		if n.Default {
			ids = append(ids, n.ID)
		}
	}
	if len(ids) == 0 {
		return aws.Errorf(api.CodeInvalidSubnet, "No default subnet detected in VPC. Specify a DB subnet group.")
	}
	g := &group{Head: newHead(c.call.Account, c.now), Type: subnetGroups.arnType, Name: defaultName, Description: defaultName}
	if old := findGroup(c.account(), subnetGroups, defaultName); old != nil {
		g.Head = old.Head
	}
	err := c.service.setSubnets(g, c.network, ids)
	c.tx.Put(g)
	return err
}

// CreateDBSubnetGroup names the subnets that databases may be placed in.
func (s *Service) CreateDBSubnetGroup(ctx context.Context, call *aws.Call,
	in *api.CreateDBSubnetGroupMessage) (*api.CreateDBSubnetGroupResult, error) {
	network, err := s.Networks.Resources(ctx, call.Account)
	if err != nil {
		return nil, resource.StoreError(signingName, err)
	}
	g := &group{}
	if err := s.setSubnets(g, network, in.SubnetIds); err != nil {
		return nil, err
	}
	err = s.createGroup(ctx, call, subnetGroups, g, in.DBSubnetGroupName, in.DBSubnetGroupDescription, in.Tags)
	return &api.CreateDBSubnetGroupResult{DBSubnetGroup: g.subnetView(call)}, err
}

// ModifyDBSubnetGroup replaces a group's subnets. Those with a server must stay.
func (s *Service) ModifyDBSubnetGroup(ctx context.Context, call *aws.Call,
	in *api.ModifyDBSubnetGroupMessage) (*api.ModifyDBSubnetGroupResult, error) {
	network, err := s.Networks.Resources(ctx, call.Account)
	if err != nil {
		return nil, resource.StoreError(signingName, err)
	}
	g, err := s.editGroup(ctx, call, subnetGroups, in.DBSubnetGroupName, func(c *change, g *group) error {
		if g.Name == defaultName {
			return invalid("The default DB subnet group cannot be modified.")
		}
		for d := range records.Each[database](c.account()) {
			left := first(d.Servers, func(s *server) bool { return !slices.Contains(in.SubnetIds, s.Subnet.ID) })
			if left != nil && d.SubnetGroup == g.Name {
				return aws.Errorf(api.CodeSubnetAlreadyInUse, "The subnet %s is in use by %s.", left.Subnet.ID, d.name())
			}
		}
		return cmp.Or(g.describe(in.DBSubnetGroupDescription), s.setSubnets(g, network, in.SubnetIds))
	})
	return &api.ModifyDBSubnetGroupResult{DBSubnetGroup: g.subnetView(call)}, err
}

// DescribeDBSubnetGroups lists subnet groups.
func (s *Service) DescribeDBSubnetGroups(ctx context.Context, call *aws.Call,
	in *api.DescribeDBSubnetGroupsMessage) (*api.DBSubnetGroupMessage, error) {
	q := query{value(in.DBSubnetGroupName), in.Filters, in.MaxRecords, in.Marker}
	page, next, err := listGroups(ctx, s, call, subnetGroups, q, (*group).subnetView)
	return &api.DBSubnetGroupMessage{DBSubnetGroups: page, Marker: next}, err
}

// DeleteDBSubnetGroup deletes a group that no database uses.
func (s *Service) DeleteDBSubnetGroup(ctx context.Context, call *aws.Call, in *api.DeleteDBSubnetGroupMessage) (*none, error) {
	return s.deleteGroup(ctx, call, subnetGroups, in.DBSubnetGroupName)
}
