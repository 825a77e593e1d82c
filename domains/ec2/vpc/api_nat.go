package vpc

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

const (
	// patience is how long a gateway is pending before it counts as failed. AWS's clients wait for 10 minutes.
	patience = 5 * time.Minute
	// settling is how long CreateNatGateway waits for the gateway to be there: clients look at once, and then every 15
	// seconds.
	settling = 2 * time.Second
	// mostEnded is how much of one kind that has ended an account has listed; the earliest is forgotten before its
	// time.
	mostEnded = 200
)

// natRequester keeps the interfaces of NAT gateways, which have a type of their own.
const (
	natRequester = "nat.ec2"
	natInterface = "nat_gateway"
)

func (v *View) natGateway(r *ec2api.NATGateway) api.NatGateway {
	out := api.NatGateway{
		AvailabilityMode: new(api.AvailabilityModeZonal), ConnectivityType: new(api.ConnectivityTypePrivate),
		CreateTime: new(r.Created), NatGatewayAddresses: []api.NatGatewayAddress{}, NatGatewayId: new(r.ID),
		State: new(api.NatGatewayStateAvailable), SubnetId: new(r.Subnet), Tags: core.APITags(r.Tags), VpcId: new(r.VPC),
	}
	if r.Public {
		out.ConnectivityType = new(api.ConnectivityTypePublic)
	}
	if why := v.s.idle(); why != nil {
		out.FailureCode, out.FailureMessage = new(idleCode), why
	} else if state, why := v.natState(r, time.Now()); state != ec2api.StateAvailable {
		if out.State = &state; state == ec2api.StateFailed {
			out.FailureCode, out.FailureMessage = new("InternalError"), &why
		}
	}
	if !r.Deleted.IsZero() {
		out.State, out.DeleteTime, out.FailureCode, out.FailureMessage = new(api.NatGatewayStateDeleted),
			new(r.Deleted), nil, nil
	}
	if i := records.Find[ec2api.Interface](v.Snapshot, r.Interface); i != nil {
		private := i.Addresses[0].Private
		a := api.NatGatewayAddress{
			IsPrimary: new(true), NetworkInterfaceId: new(i.ID), PrivateIp: new(private.String()),
			Status: new(api.NatGatewayAddressStatusSucceeded),
		}
		if e := v.ElasticIP(i.ID, private); e != nil {
			a.AllocationId, a.AssociationId, a.PublicIp = new(e.ID), new(e.Association), new(e.Address.String())
		}
		out.NatGatewayAddresses = append(out.NatGatewayAddresses, a)
	}
	return out
}

// natState is what the network has made of a gateway, and why it is not available. One that has been pending for long
// has failed, for clients that would wait on; it becomes available when a node makes it after all.
func (v *View) natState(r *ec2api.NATGateway, now time.Time) (state, why string) {
	s := records.Find[ec2api.Status](v.Snapshot, r.ID)
	if s == nil {
		s = &ec2api.Status{State: ec2api.StatePending, Since: r.Created, Reason: "no node has reported its status"}
	}
	if s.State == ec2api.StatePending && now.Sub(s.Since) > patience {
		return ec2api.StateFailed, "The NAT gateway could not be created: " + s.Reason + "."
	}
	return s.State, s.Reason
}

func natListing() resource.Listing[api.NatGateway] {
	type gateway = api.NatGateway
	return resource.Listing[gateway]{
		Operation: api.OpDescribeNatGateways, Param: "natGatewayIds",
		ID:      func(g *gateway) string { return *g.NatGatewayId },
		Missing: core.Kinds().OfRecord(ec2api.KindNATGateway).Missing,
		Tags:    func(g *gateway) []resource.Tag { return core.TagsOf(g.Tags) },
		Members: "nat-gateway-id=NatGatewayId state=State subnet-id=SubnetId vpc-id=VpcId",
	}
}

// DescribeNatGateways answers the account's NAT gateways, deleted ones for an hour.
func (s *Service) DescribeNatGateways(ctx context.Context, call *aws.Call,
	in *api.DescribeNatGatewaysRequest) (*api.DescribeNatGatewaysResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	all := []api.NatGateway{}
	for g := range records.Each[ec2api.NATGateway](v.Snapshot) {
		if !core.Expired(g.Deleted, time.Now()) {
			all = append(all, v.natGateway(g))
		}
	}
	query := core.Query{IDs: in.NatGatewayIds, Filters: in.Filter, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.List(s.deps.Sealer, call, natListing(), query, all)
	return &api.DescribeNatGatewaysResult{NatGateways: page, NextToken: next}, err
}

// PruneEnded deletes the records of what ended long ago. It comes with every change, as far as that has room, so that no
// loop is needed.
func PruneEnded(c *core.Change) {
	type ended struct {
		records.Record
		at time.Time
	}
	var gateways, peerings []ended
	for g := range records.Each[ec2api.NATGateway](c.Records) {
		if !g.Deleted.IsZero() {
			gateways = append(gateways, ended{g, g.Deleted})
		}
	}
	for p := range records.Each[ec2api.Peering](c.Records) {
		switch {
		case !p.Ended.IsZero():
			peerings = append(peerings, ended{p, p.Ended})
		case p.State == peeringPending && c.Now.After(p.Expires):
			peerings = append(peerings, ended{p, p.Expires})
		}
	}
	var old []records.Record
	for _, list := range [][]ended{gateways, peerings} {
		slices.SortFunc(list, func(a, b ended) int { return a.at.Compare(b.at) })
		for i, e := range list {
			if core.Expired(e.at, c.Now) || len(list)-i > mostEnded {
				old = append(old, e.Record)
			}
		}
	}
	for _, r := range old[:max(0, min(len(old), c.Room()))] {
		c.Delete(r)
	}
}

// CreateNatGateway makes a gateway with an interface of its own, and the elastic IP of a public one associated with
// that.
func (s *Service) CreateNatGateway(ctx context.Context, call *aws.Call,
	in *api.CreateNatGatewayRequest) (*api.CreateNatGatewayResult, error) {
	private, needed := resource.Value(in.ConnectivityType) == api.ConnectivityTypePrivate, netdriver.CapInternet
	if private {
		needed = netdriver.CapPrivateNAT
	}
	if err := s.RequireCapability(needed); err != nil {
		return nil, err
	}
	switch {
	case resource.Value(in.AvailabilityMode) == api.AvailabilityModeRegional:
		return nil, core.Unsupported("availabilityMode", "NAT gateways are limited to one zone")
	case in.SubnetId == nil:
		return nil, aws.Errorf("MissingParameter", "The request must contain the parameter subnetId")
	case private && in.AllocationId != nil:
		return nil, aws.Errorf("InvalidParameterCombination",
			"A private NAT gateway has no Elastic IP: AllocationId cannot be used with ConnectivityType private.")
	case !private && in.AllocationId == nil:
		return nil, aws.Errorf("MissingParameter",
			"The request must include the AllocationId parameter. Add the required parameter and retry the request.")
	}
	tags, err := core.TagsFor(api.ResourceTypeNatgateway, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	out, err := update(ctx, s, call, func(c *Change) (*api.CreateNatGatewayResult, error) {
		g := &ec2api.NATGateway{Head: c.NewHead(ec2api.KindNATGateway, tags), Public: !private}
		made, err := resource.Once(c.Tx, c.Call, "ec2 "+api.OpCreateNatGateway, in.ClientToken, in, g)
		if err != nil {
			return nil, err
		}
		if made == nil {
			if err := c.makeNAT(g, in); err != nil {
				return nil, err
			}
			made = g
		}
		answer := c.view().natGateway(made)
		answer.State = new(api.NatGatewayStatePending)
		return &api.CreateNatGatewayResult{NatGateway: &answer, ClientToken: in.ClientToken}, nil
	})
	if err == nil && s.idle() == nil {
		s.store.Await(ctx, call.Account, settling, func(b *records.Snapshot) bool {
			status := records.Find[ec2api.Status](b, *out.NatGateway.NatGatewayId)
			return status != nil && status.State != ec2api.StatePending
		})
	}
	return out, err
}

func (c *Change) makeNAT(g *ec2api.NATGateway, in *api.CreateNatGatewayRequest) error {
	i, subnet, err := c.NewInterface(in.SubnetId, nil, in.PrivateIpAddress, nil)
	if err != nil {
		return err
	}
	i.Groups, i.Type, i.Requester, i.SourceDestCheck = nil, natInterface, natRequester, false
	i.Description = "Interface for NAT Gateway " + g.ID
	i.Attachment = &ec2api.Attachment{ID: resource.NewID("eni-attach-"), DeviceIndex: 1, Attached: c.Now}
	c.Put(i)
	if g.Public {
		e, err := core.Edit[ec2api.ElasticIP](c.Change, in.AllocationId)
		if err != nil {
			return err
		}
		if err := c.join(e, i, i.Addresses[0].Private, false); err != nil {
			return err
		}
	}
	g.VPC, g.Subnet, g.Interface = subnet.VPC, subnet.ID, i.ID
	c.Put(g)
	return nil
}

// DeleteNatGateway ends a gateway, whose elastic IP is free then. It is listed for an hour.
func (s *Service) DeleteNatGateway(ctx context.Context, call *aws.Call,
	in *api.DeleteNatGatewayRequest) (*api.DeleteNatGatewayResult, error) {
	return update(ctx, s, call, func(c *Change) (*api.DeleteNatGatewayResult, error) {
		g, err := core.Edit[ec2api.NATGateway](c.Change, in.NatGatewayId)
		if err != nil {
			return nil, err
		}
		if g.Deleted.IsZero() {
			if i := records.Find[ec2api.Interface](c.Records, g.Interface); i != nil {
				c.removeInterface(i)
			}
			g.Deleted = c.Now
			c.Put(g)
		}
		return &api.DeleteNatGatewayResult{NatGatewayId: new(g.ID)}, nil
	})
}
