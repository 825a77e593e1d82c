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

// maxRouteTables is the limit for one VPC.
const maxRouteTables = 200

func (v *View) routeTable(r *ec2api.RouteTable) api.RouteTable {
	out := api.RouteTable{
		Associations:    []api.RouteTableAssociation{},
		OwnerId:         new(r.Account),
		PropagatingVgws: []api.PropagatingVgw{},
		RouteTableId:    new(r.ID),
		Tags:            core.APITags(r.Tags),
		VpcId:           new(r.VPC),
	}
	routes := slices.Clone(r.Routes)
	if vpc := records.Find[ec2api.VPC](v.Snapshot, r.VPC); vpc != nil {
		for _, p := range blocksOf(vpc) {
			local := api.Route{GatewayId: new(localTarget), State: new(api.RouteStateActive)}
			setDestination(&local, p)
			if i := slices.IndexFunc(routes, func(r ec2api.Route) bool { return r.CIDR == p }); i >= 0 {
				local = v.route(r.VPC, routes[i])
				routes = slices.Delete(routes, i, i+1)
			}
			local.Origin = new(api.RouteOriginCreateRouteTable)
			out.Routes = append(out.Routes, local)
		}
		if vpc.MainRouteTable == r.ID {
			out.Associations = append(out.Associations, tableAssociation(r.ID, vpc.MainAssociation, nil))
		}
	}
	for _, route := range routes {
		out.Routes = append(out.Routes, v.route(r.VPC, route))
	}
	for _, subnet := range v.subnets(r.VPC) {
		if subnet.RouteTable == r.ID {
			out.Associations = append(out.Associations, tableAssociation(r.ID, subnet.RouteAssociation, new(subnet.ID)))
		}
	}
	slices.SortFunc(out.Associations, func(a, b api.RouteTableAssociation) int {
		return strings.Compare(*a.RouteTableAssociationId, *b.RouteTableAssociationId)
	})
	return out
}

// tableAssociation renders a subnet's association, or the VPC's main association if subnet is nil.
func tableAssociation(table, id string, subnet *string) api.RouteTableAssociation {
	return api.RouteTableAssociation{
		AssociationState: &api.RouteTableAssociationState{
			State: new(
				api.RouteTableAssociationStateCodeAssociated),
		},
		Main:                    new(subnet == nil),
		RouteTableAssociationId: &id,
		RouteTableId:            &table,
		SubnetId:                subnet,
	}
}

func routeTableListing() resource.Listing[api.RouteTable] {
	type table = api.RouteTable
	return resource.Listing[table]{
		Operation: api.OpDescribeRouteTables,
		Param:     "routeTableIds",
		ID:        func(t *table) string { return *t.RouteTableId },
		Missing:   core.Kinds().OfRecord(ec2api.KindRouteTable).Missing,
		Tags:      func(t *table) []resource.Tag { return core.TagsOf(t.Tags) },
		Members: "owner-id=OwnerId route-table-id=RouteTableId vpc-id=VpcId association.main=Associations.Main " +
			"association.route-table-association-id=Associations.RouteTableAssociationId " +
			"association.route-table-id=Associations.RouteTableId association.subnet-id=Associations.SubnetId " +
			"route.destination-cidr-block=Routes.DestinationCidrBlock " +
			"route.destination-ipv6-cidr-block=Routes.DestinationIpv6CidrBlock " +
			"route.destination-prefix-list-id=Routes.DestinationPrefixListId " +
			"route.egress-only-internet-gateway-id=Routes.EgressOnlyInternetGatewayId " +
			"route.gateway-id=Routes.GatewayId route.instance-id=Routes.InstanceId " +
			"route.nat-gateway-id=Routes.NatGatewayId route.origin=Routes.Origin route.state=Routes.State " +
			"route.transit-gateway-id=Routes.TransitGatewayId " +
			"route.vpc-peering-connection-id=Routes.VpcPeeringConnectionId " +
			"association.gateway-id=Associations.GatewayId",
	}
}

// DescribeRouteTables lists the account's route tables.
func (s *Service) DescribeRouteTables(ctx context.Context, call *aws.Call,
	in *api.DescribeRouteTablesRequest) (*api.DescribeRouteTablesResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	query := core.Query{IDs: in.RouteTableIds, Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.ListRecords(s.deps.Sealer, call, routeTableListing(), query, v.Snapshot, v.routeTable)
	return &api.DescribeRouteTablesResult{RouteTables: page, NextToken: next}, err
}

// CreateRouteTable creates a table that has only the local routes.
func (s *Service) CreateRouteTable(ctx context.Context, call *aws.Call,
	in *api.CreateRouteTableRequest) (*api.CreateRouteTableResult, error) {
	tags, err := core.TagsFor(api.ResourceTypeRouteTable, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateRouteTableResult, error) {
		table := &ec2api.RouteTable{Head: c.NewHead(ec2api.KindRouteTable, tags), VPC: resource.Value(in.VpcId)}
		if _, err := core.Find[ec2api.VPC](c.Records, in.VpcId); err != nil {
			return nil, err
		}
		created, err := resource.Once(c.Tx, c.Call, "ec2 "+api.OpCreateRouteTable, in.ClientToken, in, table)
		if err != nil {
			return nil, err
		}
		if created == nil {
			n := records.Count[ec2api.RouteTable](c.Records, ec2api.ByVPC.Is(table.VPC))
			if n >= maxRouteTables {
				return nil, aws.Errorf("RouteTableLimitExceeded",
					"The maximum number of route tables has been reached: the limit is %d per VPC.", maxRouteTables)
			}
			created = table
			c.Put(table)
		}
		rendered := c.view().routeTable(created)
		return &api.CreateRouteTableResult{RouteTable: &rendered, ClientToken: in.ClientToken}, nil
	})
}

// DeleteRouteTable deletes a table that no subnet uses.
func (s *Service) DeleteRouteTable(ctx context.Context, call *aws.Call,
	in *api.DeleteRouteTableRequest) (*core.None, error) {
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		table, err := core.Find[ec2api.RouteTable](c.Records, in.RouteTableId)
		if err != nil {
			return nil, err
		}
		if len(c.view().routeTable(table).Associations) > 0 {
			return nil, aws.Errorf("DependencyViolation", "The routeTable '%s' has dependencies and cannot be deleted.",
				table.ID)
		}
		c.Delete(table)
		return &core.None{}, nil
	})
}

// AssociateRouteTable makes a subnet use a table instead of the main table.
func (s *Service) AssociateRouteTable(ctx context.Context, call *aws.Call,
	in *api.AssociateRouteTableRequest) (*api.AssociateRouteTableResult, error) {
	if in.SubnetId == nil {
		return nil, aws.Errorf("MissingParameter", "The request must contain the parameter subnetId")
	}
	return update(ctx, s, call, func(c *Change) (*api.AssociateRouteTableResult, error) {
		table, err := core.Find[ec2api.RouteTable](c.Records, in.RouteTableId)
		if err != nil {
			return nil, err
		}
		subnet, err := core.Edit[ec2api.Subnet](c.Change, in.SubnetId)
		if err != nil {
			return nil, err
		}
		if subnet.RouteTable != "" && subnet.RouteTable != table.ID {
			return nil, aws.Errorf("Resource.AlreadyAssociated",
				"the specified association for route table %s conflicts with an existing association", table.ID)
		}
		if err := sameNetwork(table, subnet); err != nil {
			return nil, err
		}
		if subnet.RouteTable == "" {
			subnet.RouteTable = table.ID
			subnet.RouteAssociation = resource.NewID("rtbassoc-")
			c.Put(subnet)
		}
		return &api.AssociateRouteTableResult{
			AssociationId:    new(subnet.RouteAssociation),
			AssociationState: &api.RouteTableAssociationState{State: new(api.RouteTableAssociationStateCodeAssociated)},
		}, nil
	})
}

func sameNetwork(table *ec2api.RouteTable, subnet *ec2api.Subnet) error {
	if table.VPC != subnet.VPC {
		return aws.Errorf("InvalidParameterValue", "Route table %s and subnet %s belong to different networks",
			table.ID, subnet.ID)
	}
	return nil
}

// DisassociateRouteTable makes a subnet use the main table again.
func (s *Service) DisassociateRouteTable(ctx context.Context, call *aws.Call,
	in *api.DisassociateRouteTableRequest) (*core.None, error) {
	id := resource.Value(in.AssociationId)
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		if records.First(c.Records, func(v *ec2api.VPC) bool { return v.MainAssociation == id }) != nil {
			return nil, aws.Errorf("InvalidParameterValue", "cannot disassociate the main route table association %s",
				id)
		}
		found := records.First(c.Records, func(n *ec2api.Subnet) bool { return n.RouteAssociation == id && id != "" })
		if found == nil {
			return nil, core.AssociationNotFound(id)
		}
		subnet, err := core.Edit[ec2api.Subnet](c.Change, &found.ID)
		if err != nil {
			return nil, err
		}
		subnet.RouteTable, subnet.RouteAssociation = "", ""
		c.Put(subnet)
		return &core.None{}, nil
	})
}

// ReplaceRouteTableAssociation changes a subnet's table or the VPC's main table.
func (s *Service) ReplaceRouteTableAssociation(ctx context.Context, call *aws.Call,
	in *api.ReplaceRouteTableAssociationRequest) (*api.ReplaceRouteTableAssociationResult, error) {
	id := resource.Value(in.AssociationId)
	return update(ctx, s, call, func(c *Change) (*api.ReplaceRouteTableAssociationResult, error) {
		table, err := core.Find[ec2api.RouteTable](c.Records, in.RouteTableId)
		if err != nil {
			return nil, err
		}
		next := resource.NewID("rtbassoc-")
		rendered := &api.ReplaceRouteTableAssociationResult{
			AssociationState: &api.RouteTableAssociationState{State: new(api.RouteTableAssociationStateCodeAssociated)},
			NewAssociationId: &next,
		}
		if main := records.First(c.Records, func(v *ec2api.VPC) bool { return v.MainAssociation == id }); main != nil {
			if main.ID != table.VPC {
				return nil, aws.Errorf("InvalidParameterValue",
					"Route table %s and association %s belong to different networks", table.ID, id)
			}
			vpc, err := core.Edit[ec2api.VPC](c.Change, &main.ID)
			if err != nil {
				return nil, err
			}
			vpc.MainRouteTable, vpc.MainAssociation = table.ID, next
			c.Put(vpc)
			return rendered, nil
		}
		found := records.First(c.Records, func(n *ec2api.Subnet) bool { return n.RouteAssociation == id && id != "" })
		if found == nil {
			return nil, core.AssociationNotFound(id)
		}
		if err := sameNetwork(table, found); err != nil {
			return nil, err
		}
		subnet, err := core.Edit[ec2api.Subnet](c.Change, &found.ID)
		if err != nil {
			return nil, err
		}
		subnet.RouteTable, subnet.RouteAssociation = table.ID, next
		c.Put(subnet)
		return rendered, nil
	})
}
