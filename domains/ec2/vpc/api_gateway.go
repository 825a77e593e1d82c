package vpc

import (
	"context"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// attachedState is the state that AWS returns for an attached gateway. The model lacks it.
const attachedState = "available"

func (v *View) internetGateway(r *ec2api.InternetGateway) api.InternetGateway {
	out := api.InternetGateway{
		Attachments:       []api.InternetGatewayAttachment{},
		InternetGatewayId: new(r.ID),
		OwnerId:           new(r.Account),
		Tags:              core.APITags(r.Tags),
	}
	if r.VPC != "" {
		out.Attachments = append(out.Attachments,
			api.InternetGatewayAttachment{State: new(attachedState), VpcId: new(r.VPC)})
	}
	return out
}

func internetGatewayListing() resource.Listing[api.InternetGateway] {
	return resource.Listing[api.InternetGateway]{
		Operation: api.OpDescribeInternetGateways,
		Param:     "internetGatewayIds",
		ID:        func(g *api.InternetGateway) string { return *g.InternetGatewayId },
		Missing:   core.Kinds().OfRecord(ec2api.KindInternetGateway).Missing,
		Tags:      func(g *api.InternetGateway) []resource.Tag { return core.TagsOf(g.Tags) },
		Members: "internet-gateway-id=InternetGatewayId owner-id=OwnerId attachment.state=Attachments.State " +
			"attachment.vpc-id=Attachments.VpcId",
	}
}

// DescribeInternetGateways lists the account's internet gateways.
func (s *Service) DescribeInternetGateways(ctx context.Context, call *aws.Call,
	in *api.DescribeInternetGatewaysRequest) (*api.DescribeInternetGatewaysResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	query := core.Query{
		IDs:        in.InternetGatewayIds,
		Filters:    in.Filters,
		MaxResults: in.MaxResults,
		NextToken:  in.NextToken,
	}
	page, next, err := core.ListRecords(s.deps.Sealer, call, internetGatewayListing(), query,
		v.Snapshot, v.internetGateway)
	return &api.DescribeInternetGatewaysResult{InternetGateways: page, NextToken: next}, err
}

// CreateInternetGateway creates a detached gateway.
func (s *Service) CreateInternetGateway(ctx context.Context, call *aws.Call,
	in *api.CreateInternetGatewayRequest) (*api.CreateInternetGatewayResult, error) {
	if err := s.RequireCapability(netdriver.CapInternet); err != nil {
		return nil, err
	}
	tags, err := core.TagsFor(api.ResourceTypeInternetGateway, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateInternetGatewayResult, error) {
		gateway := &ec2api.InternetGateway{Head: c.NewHead(ec2api.KindInternetGateway, tags)}
		c.Put(gateway)
		rendered := c.view().internetGateway(gateway)
		return &api.CreateInternetGatewayResult{InternetGateway: &rendered}, nil
	})
}

// AttachInternetGateway attaches a gateway to a VPC without one.
func (s *Service) AttachInternetGateway(ctx context.Context, call *aws.Call,
	in *api.AttachInternetGatewayRequest) (*core.None, error) {
	if err := s.RequireCapability(netdriver.CapInternet); err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		gateway, err := core.Edit[ec2api.InternetGateway](c.Change, in.InternetGatewayId)
		if err != nil {
			return nil, err
		}
		vpc, err := core.Find[ec2api.VPC](c.Records, in.VpcId)
		if err != nil {
			return nil, err
		}
		if gateway.VPC != "" {
			return nil, aws.Errorf("Resource.AlreadyAssociated", "resource %s is already attached to network %s",
				gateway.ID, gateway.VPC)
		}
		if c.gatewayOf(vpc.ID) != nil {
			return nil, aws.Errorf("InvalidParameterValue", "Network %s already has an internet gateway attached",
				vpc.ID)
		}
		gateway.VPC = vpc.ID
		c.Put(gateway)
		return &core.None{}, nil
	})
}

// gatewayOf returns the internet gateway of a VPC, or nil.
func (c *Change) gatewayOf(vpc string) *ec2api.InternetGateway {
	return records.FindBy[ec2api.InternetGateway](c.Records, ec2api.ByVPC.Is(vpc))
}

// DetachInternetGateway detaches a gateway from a VPC whose interfaces have no public addresses.
func (s *Service) DetachInternetGateway(ctx context.Context, call *aws.Call,
	in *api.DetachInternetGatewayRequest) (*core.None, error) {
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		gateway, err := core.Edit[ec2api.InternetGateway](c.Change, in.InternetGatewayId)
		if err != nil {
			return nil, err
		}
		vpc := resource.Value(in.VpcId)
		if vpc == "" || gateway.VPC != vpc {
			return nil, aws.Errorf("Gateway.NotAttached", "resource %s is not attached to network %s", gateway.ID,
				resource.Clip(vpc))
		}
		v := c.view()
		mapped := records.First(c.Records,
			func(i *ec2api.Interface) bool { return i.VPC == vpc && len(v.publicAddresses(i)) > 0 })
		if mapped != nil {
			return nil, aws.Errorf("DependencyViolation",
				"Network %s has some mapped public address(es). Please unmap those public address(es) before "+
					"detaching the gateway.", vpc)
		}
		gateway.VPC = ""
		c.Put(gateway)
		return &core.None{}, nil
	})
}

// DeleteInternetGateway deletes a gateway that is not attached.
func (s *Service) DeleteInternetGateway(ctx context.Context, call *aws.Call,
	in *api.DeleteInternetGatewayRequest) (*core.None, error) {
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		gateway, err := core.Find[ec2api.InternetGateway](c.Records, in.InternetGatewayId)
		if err != nil {
			return nil, err
		}
		if gateway.VPC != "" {
			return nil, aws.Errorf("DependencyViolation",
				"The internetGateway '%s' has dependencies and cannot be deleted: it is attached to %s.", gateway.ID,
				gateway.VPC)
		}
		c.Delete(gateway)
		return &core.None{}, nil
	})
}

func (v *View) egressOnlyGateway(r *ec2api.EgressOnlyGateway) api.EgressOnlyInternetGateway {
	return api.EgressOnlyInternetGateway{
		Attachments: []api.InternetGatewayAttachment{{
			State: new(api.AttachmentStatusAttached),
			VpcId: new(r.VPC),
		}},
		EgressOnlyInternetGatewayId: new(r.ID),
		Tags:                        core.APITags(r.Tags),
	}
}

// DescribeEgressOnlyInternetGateways lists the account's egress-only internet gateways.
func (s *Service) DescribeEgressOnlyInternetGateways(ctx context.Context, call *aws.Call,
	in *api.DescribeEgressOnlyInternetGatewaysRequest) (*api.DescribeEgressOnlyInternetGatewaysResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	type gateway = api.EgressOnlyInternetGateway
	l := resource.Listing[gateway]{
		Operation: api.OpDescribeEgressOnlyInternetGateways,
		Param:     "egressOnlyInternetGatewayIds",
		ID:        func(g *gateway) string { return *g.EgressOnlyInternetGatewayId },
		Missing:   core.Kinds().OfRecord(ec2api.KindEgressOnlyGateway).Missing,
		Tags:      func(g *gateway) []resource.Tag { return core.TagsOf(g.Tags) },
	}
	query := core.Query{
		IDs:        in.EgressOnlyInternetGatewayIds,
		Filters:    in.Filters,
		MaxResults: in.MaxResults,
		NextToken:  in.NextToken,
	}
	page, next, err := core.ListRecords(s.deps.Sealer, call, l, query, v.Snapshot, v.egressOnlyGateway)
	return &api.DescribeEgressOnlyInternetGatewaysResult{EgressOnlyInternetGateways: page, NextToken: next}, err
}

// CreateEgressOnlyInternetGateway creates a gateway that allows only outbound IPv6 connections.
func (s *Service) CreateEgressOnlyInternetGateway(ctx context.Context, call *aws.Call,
	in *api.CreateEgressOnlyInternetGatewayRequest) (*api.CreateEgressOnlyInternetGatewayResult, error) {
	if err := s.RequireCapability(netdriver.CapIPv6); err != nil {
		return nil, err
	}
	tags, err := core.TagsFor(api.ResourceTypeEgressOnlyInternetGateway, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateEgressOnlyInternetGatewayResult, error) {
		if _, err := core.Find[ec2api.VPC](c.Records, in.VpcId); err != nil {
			return nil, err
		}
		gateway := &ec2api.EgressOnlyGateway{Head: c.NewHead(ec2api.KindEgressOnlyGateway, tags), VPC: *in.VpcId}
		created, err := resource.Once(c.Tx, c.Call, "ec2 "+api.OpCreateEgressOnlyInternetGateway, in.ClientToken, in,
			gateway)
		if err != nil {
			return nil, err
		}
		if created == nil {
			if o := records.First(c.Records,
				func(g *ec2api.EgressOnlyGateway) bool { return g.VPC == gateway.VPC }); o != nil {
				return nil, aws.Errorf("InvalidParameterValue",
					"Network %s already has an egress-only internet gateway, %s", gateway.VPC, o.ID)
			}
			created = gateway
			c.Put(gateway)
		}
		rendered := c.view().egressOnlyGateway(created)
		return &api.CreateEgressOnlyInternetGatewayResult{
			EgressOnlyInternetGateway: &rendered,
			ClientToken:               in.ClientToken,
		}, nil
	})
}

// DeleteEgressOnlyInternetGateway deletes a gateway. Routes to it become blackholes.
func (s *Service) DeleteEgressOnlyInternetGateway(ctx context.Context, call *aws.Call,
	in *api.DeleteEgressOnlyInternetGatewayRequest) (*api.DeleteEgressOnlyInternetGatewayResult, error) {
	return update(ctx, s, call, func(c *Change) (*api.DeleteEgressOnlyInternetGatewayResult, error) {
		gateway, err := core.Find[ec2api.EgressOnlyGateway](c.Records, in.EgressOnlyInternetGatewayId)
		if err != nil {
			return nil, err
		}
		c.Delete(gateway)
		return &api.DeleteEgressOnlyInternetGatewayResult{ReturnCode: new(true)}, nil
	})
}
