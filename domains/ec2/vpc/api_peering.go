package vpc

import (
	"context"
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
	// peeringRequestTTL is how long a peering request can be accepted.
	peeringRequestTTL = 7 * 24 * time.Hour
	// maxPeeringRequests is the maximum number of pending requests from one VPC.
	maxPeeringRequests = 25
	// maxPeerings is the maximum number of active connections of one VPC. It is AWS's hard limit.
	maxPeerings = 125
)

// States of a peering connection.
const (
	peeringPending = api.VpcPeeringConnectionStateReasonCodePendingAcceptance
	peeringActive  = api.VpcPeeringConnectionStateReasonCodeActive
	peeringFailed  = api.VpcPeeringConnectionStateReasonCodeFailed
)

// peering returns a peering connection of which the snapshot's account is either side, or nil. The record is stored in
// the requester's account.
func (s *Service) peering(b *records.Snapshot, id string) *ec2api.Peering {
	if p := records.Find[ec2api.Peering](b, id); p != nil {
		return p
	}
	for _, o := range s.store.Snapshots() {
		if p := records.Find[ec2api.Peering](o, id); p != nil && p.Accepter.Account == b.Account {
			return p
		}
	}
	return nil
}

// activePeering returns the active peering connection between two VPCs, or nil.
func (s *Service) activePeering(a, b string) *ec2api.Peering {
	for _, o := range s.store.Snapshots() {
		for p := range records.Each[ec2api.Peering](o) {
			if p.State == peeringActive &&
				(p.Requester.VPC == a && p.Accepter.VPC == b || p.Requester.VPC == b && p.Accepter.VPC == a) {
				return p
			}
		}
	}
	return nil
}

func (s *Service) peered(a, b string) bool { return s.activePeering(a, b) != nil }

// activeOrPending reports whether a peering connection is active or can still be accepted.
func activeOrPending(p *ec2api.Peering, now time.Time) bool {
	return p.State == peeringActive || p.State == peeringPending && now.Before(p.Expires)
}

// withExpiry returns a connection as it is at a time. The record of a request does not change when it expires.
func withExpiry(p *ec2api.Peering, now time.Time) *ec2api.Peering {
	if p.State != peeringPending || now.Before(p.Expires) {
		return p
	}
	expired := *p
	expired.State = api.VpcPeeringConnectionStateReasonCodeExpired
	expired.Message = "Expired"
	return &expired
}

func (v *View) peeringConnection(p *ec2api.Peering) api.VpcPeeringConnection {
	out := api.VpcPeeringConnection{
		VpcPeeringConnectionId: new(p.ID),
		Status:                 &api.VpcPeeringConnectionStateReason{Code: new(p.State), Message: new(p.Message)},
		RequesterVpcInfo:       v.s.peeringSide(p.Requester),
		AccepterVpcInfo:        v.s.peeringSide(p.Accepter),
		Tags:                   []api.Tag{},
	}
	if p.Account == v.Account { // the accepter does not see the requester's tags
		out.Tags = core.APITags(p.Tags)
	}
	switch reason := v.s.inactiveReason(); {
	case p.State == peeringPending:
		out.ExpirationTime = new(p.Expires)
	case p.State == peeringActive && reason != nil:
		out.Status.Message = reason
	}
	return out
}

func (s *Service) peeringSide(side ec2api.PeeringSide) *api.VpcPeeringConnectionVpcInfo {
	out := &api.VpcPeeringConnectionVpcInfo{
		OwnerId:      new(side.Account),
		VpcId:        new(side.VPC),
		Region:       new(s.region.Name),
		CidrBlockSet: []api.CidrBlock{},
	}
	for _, b := range s.store.Snapshots() {
		if vpc := records.Find[ec2api.VPC](b, side.VPC); vpc != nil && b.Account == side.Account {
			out.CidrBlock = new(vpc.Blocks[0].CIDR.String())
			for _, p := range blocksOf(vpc) {
				if p.Addr().Is6() {
					out.Ipv6CidrBlockSet = append(out.Ipv6CidrBlockSet,
						api.Ipv6CidrBlock{Ipv6CidrBlock: new(p.String())})
					continue
				}
				out.CidrBlockSet = append(out.CidrBlockSet, api.CidrBlock{CidrBlock: new(p.String())})
			}
		}
	}
	out.PeeringOptions = &api.VpcPeeringConnectionOptionsDescription{
		AllowDnsResolutionFromRemoteVpc:            new(side.ResolveDNS),
		AllowEgressFromLocalClassicLinkToRemoteVpc: new(false),
		AllowEgressFromLocalVpcToRemoteClassicLink: new(false),
	}
	return out
}

func peeringListing() resource.Listing[api.VpcPeeringConnection] {
	type connection = api.VpcPeeringConnection
	return resource.Listing[connection]{
		Operation: api.OpDescribeVpcPeeringConnections,
		Param:     "vpcPeeringConnectionIds",
		ID:        func(p *connection) string { return *p.VpcPeeringConnectionId },
		Missing:   core.Kinds().OfRecord(ec2api.KindPeering).Missing,
		Tags:      func(p *connection) []resource.Tag { return core.TagsOf(p.Tags) },
		Members: "status-code=Status.Code status-message=Status.Message " +
			"vpc-peering-connection-id=VpcPeeringConnectionId expiration-time=ExpirationTime " +
			"accepter-vpc-info.cidr-block=AccepterVpcInfo.CidrBlock " +
			"accepter-vpc-info.owner-id=AccepterVpcInfo.OwnerId " +
			"accepter-vpc-info.vpc-id=AccepterVpcInfo.VpcId requester-vpc-info.cidr-block=RequesterVpcInfo.CidrBlock " +
			"requester-vpc-info.owner-id=RequesterVpcInfo.OwnerId requester-vpc-info.vpc-id=RequesterVpcInfo.VpcId",
	}
}

// DescribeVpcPeeringConnections lists the connections of which the account is the requester or the accepter.
func (s *Service) DescribeVpcPeeringConnections(ctx context.Context, call *aws.Call,
	in *api.DescribeVpcPeeringConnectionsRequest) (*api.DescribeVpcPeeringConnectionsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	all := []api.VpcPeeringConnection{}
	for _, b := range s.store.Snapshots() {
		for p := range records.Each[ec2api.Peering](b) {
			p = withExpiry(p, time.Now())
			if (p.Account == call.Account || p.Accepter.Account == call.Account && p.State != peeringFailed) &&
				!core.Expired(p.Ended, time.Now()) {
				all = append(all, v.peeringConnection(p))
			}
		}
	}
	query := core.Query{
		IDs:        in.VpcPeeringConnectionIds,
		Filters:    in.Filters,
		MaxResults: in.MaxResults,
		NextToken:  in.NextToken,
	}
	page, next, err := core.List(s.deps.Sealer, call, peeringListing(), query, all)
	return &api.DescribeVpcPeeringConnectionsResult{VpcPeeringConnections: page, NextToken: next}, err
}

// CreateVpcPeeringConnection requests a connection between two VPCs. As in AWS, an impossible connection is created in
// the failed state, so the caller learns nothing about other accounts' VPCs.
func (s *Service) CreateVpcPeeringConnection(ctx context.Context, call *aws.Call,
	in *api.CreateVpcPeeringConnectionRequest) (*api.CreateVpcPeeringConnectionResult, error) {
	if err := s.RequireCapability(netdriver.CapPeering); err != nil {
		return nil, err
	}
	switch {
	case in.PeerVpcId == nil:
		return nil, aws.Errorf("MissingParameter", "The request must contain the parameter peerVpcId")
	case in.PeerRegion != nil && *in.PeerRegion != s.region.Name:
		return nil, aws.Errorf("InvalidParameterValue",
			"Value (%s) for parameter peerRegion is invalid: this cloud's region is %s.",
			resource.Clip(*in.PeerRegion), s.region.Name)
	}
	tags, err := core.TagsFor(api.ResourceTypeVpcPeeringConnection, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	peer := call.Account
	if in.PeerOwnerId != nil {
		peer = *in.PeerOwnerId
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateVpcPeeringConnectionResult, error) {
		vpc, err := core.Find[ec2api.VPC](c.Records, in.VpcId)
		if err != nil {
			return nil, err
		}
		p := &ec2api.Peering{
			Head:      c.NewHead(ec2api.KindPeering, tags),
			State:     peeringPending,
			Message:   "Pending Acceptance by " + peer,
			Expires:   c.Now.Add(peeringRequestTTL),
			Requester: ec2api.PeeringSide{Account: call.Account, VPC: vpc.ID},
			Accepter:  ec2api.PeeringSide{Account: peer, VPC: *in.PeerVpcId},
		}
		if reason := c.checkPeerable(vpc, p.Accepter); reason != nil {
			p.State = peeringFailed
			p.Message = "Failed due to incorrect VPC-ID, Account ID, or overlapping CIDR range"
			p.Ended = c.Now
			p.Expires = time.Time{}
		}
		requests, err := c.checkPeeringLimit(vpc.ID)
		if err != nil {
			return nil, err
		}
		if requests >= maxPeeringRequests {
			return nil, aws.Errorf("OutstandingVpcPeeringConnectionLimitExceeded",
				"%s has reached the limit of %d outstanding VPC peering connection requests.", vpc.ID,
				maxPeeringRequests)
		}
		for _, b := range c.Others() {
			for o := range records.Each[ec2api.Peering](b) {
				if activeOrPending(o, c.Now) && (o.Requester.VPC == vpc.ID && o.Accepter.VPC == *in.PeerVpcId ||
					o.Accepter.VPC == vpc.ID && o.Requester.VPC == *in.PeerVpcId) {
					return nil, aws.Errorf("VpcPeeringConnectionAlreadyExists",
						"A VPC peering connection already exists between %s and %s: %s.", vpc.ID, *in.PeerVpcId, o.ID)
				}
			}
		}
		c.Put(p)
		rendered := c.view().peeringConnection(p)
		return &api.CreateVpcPeeringConnectionResult{VpcPeeringConnection: &rendered}, nil
	}, ec2api.SystemAccount) // the peer may be requesting the same connection
}

// checkPeeringLimit rejects a VPC that has the maximum number of active connections, and returns the number of its
// pending requests.
func (c *Change) checkPeeringLimit(vpc string) (requests int, err error) {
	active := 0
	for _, b := range c.Others() {
		for p := range records.Each[ec2api.Peering](b) {
			switch {
			case !activeOrPending(p, c.Now):
			case p.State == peeringActive && (p.Requester.VPC == vpc || p.Accepter.VPC == vpc):
				active++
			case p.State == peeringPending && p.Requester.VPC == vpc:
				requests++
			}
		}
	}
	if active >= maxPeerings {
		return requests, aws.Errorf("VpcPeeringConnectionsPerVpcLimitExceeded",
			"%s has reached the limit of %d VPC peering connections per VPC.", vpc, maxPeerings)
	}
	return requests, nil
}

// checkPeerable requires that the peer VPC exists and that the two VPCs do not overlap.
func (c *Change) checkPeerable(vpc *ec2api.VPC, peer ec2api.PeeringSide) error {
	for _, b := range append(c.Others(), c.Records) {
		other := records.Find[ec2api.VPC](b, peer.VPC)
		if other == nil || b.Account != peer.Account || other.ID == vpc.ID {
			continue
		}
		for _, p := range blocksOf(vpc) {
			if o, ok := overlapping(p, blocksOf(other)); ok {
				return aws.Errorf("InvalidParameterValue", "The CIDR blocks %s and %s overlap.", p, o)
			}
		}
		return nil
	}
	return core.NotFound(ec2api.KindVPC, peer.VPC)
}

// changePeering modifies a connection of which the caller is either side. It includes the system account so that
// checkPeerOverlap sees the result from either account (see records.Tx.Others).
func (s *Service) changePeering(ctx context.Context, call *aws.Call, id *string,
	do func(c *Change, p *ec2api.Peering) error) (*api.VpcPeeringConnection, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	found := s.peering(v.Snapshot, resource.Value(id))
	if found == nil {
		return nil, core.NotFound(ec2api.KindPeering, resource.Value(id))
	}
	return update(ctx, s, call, func(c *Change) (*api.VpcPeeringConnection, error) {
		p, ok := c.Edit(found.Account, ec2api.KindPeering, found.ID).(*ec2api.Peering)
		if !ok {
			return nil, core.NotFound(ec2api.KindPeering, found.ID)
		}
		if err := do(c, p); err != nil {
			return nil, err
		}
		c.Put(p)
		rendered := c.view().peeringConnection(p)
		return &rendered, nil
	}, found.Requester.Account, found.Accepter.Account, ec2api.SystemAccount)
}

func invalidTransition(p *ec2api.Peering, wanted string) error {
	return aws.Errorf("InvalidStateTransition",
		"Invalid state transition for %s, attempted to transition from %s to %s", p.ID, p.State, wanted)
}

// AcceptVpcPeeringConnection activates a pending connection.
func (s *Service) AcceptVpcPeeringConnection(ctx context.Context, call *aws.Call,
	in *api.AcceptVpcPeeringConnectionRequest) (*api.AcceptVpcPeeringConnectionResult, error) {
	out, err := s.changePeering(ctx, call, in.VpcPeeringConnectionId, func(c *Change, p *ec2api.Peering) error {
		switch {
		case p.Accepter.Account != call.Account:
			return aws.Errorf("OperationNotPermitted", "User %s cannot accept peering %s", call.Account, p.ID)
		case p.State != peeringPending || !c.Now.Before(p.Expires):
			return invalidTransition(withExpiry(p, c.Now), peeringActive)
		}
		vpc := records.Find[ec2api.VPC](c.Snapshot(p.Requester.Account), p.Requester.VPC)
		if vpc == nil {
			return core.NotFound(ec2api.KindVPC, p.Requester.VPC)
		}
		if err := c.checkPeerable(vpc, p.Accepter); err != nil {
			return err
		}
		for _, side := range []string{p.Requester.VPC, p.Accepter.VPC} {
			if _, err := c.checkPeeringLimit(side); err != nil {
				return err
			}
		}
		p.State = peeringActive
		p.Message = "Active"
		p.Expires = time.Time{}
		return nil
	})
	return &api.AcceptVpcPeeringConnectionResult{VpcPeeringConnection: out}, err
}

// RejectVpcPeeringConnection rejects a pending connection.
func (s *Service) RejectVpcPeeringConnection(ctx context.Context, call *aws.Call,
	in *api.RejectVpcPeeringConnectionRequest) (*api.RejectVpcPeeringConnectionResult, error) {
	_, err := s.changePeering(ctx, call, in.VpcPeeringConnectionId, func(c *Change, p *ec2api.Peering) error {
		if p.Accepter.Account != call.Account || p.State != peeringPending {
			return invalidTransition(p, api.VpcPeeringConnectionStateReasonCodeRejected)
		}
		p.State = api.VpcPeeringConnectionStateReasonCodeRejected
		p.Message = "Rejected by " + call.Account
		p.Ended = c.Now
		p.Expires = time.Time{}
		return nil
	})
	return &api.RejectVpcPeeringConnectionResult{Return: new(true)}, err
}

// DeleteVpcPeeringConnection deletes a connection. It stays listed for an hour.
func (s *Service) DeleteVpcPeeringConnection(ctx context.Context, call *aws.Call,
	in *api.DeleteVpcPeeringConnectionRequest) (*api.DeleteVpcPeeringConnectionResult, error) {
	_, err := s.changePeering(ctx, call, in.VpcPeeringConnectionId, func(c *Change, p *ec2api.Peering) error {
		if !p.Ended.IsZero() || p.State == peeringPending && p.Requester.Account != call.Account {
			// Terraform treats this message as "already deleted".
			return invalidTransition(p, api.VpcPeeringConnectionStateReasonCodeDeleting)
		}
		p.State = api.VpcPeeringConnectionStateReasonCodeDeleted
		p.Message = "Deleted by " + call.Account
		p.Ended = c.Now
		p.Expires = time.Time{}
		return nil
	})
	return &api.DeleteVpcPeeringConnectionResult{Return: new(true)}, err
}

// ModifyVpcPeeringConnectionOptions sets whether a VPC's DNS names resolve to private addresses in its peer.
func (s *Service) ModifyVpcPeeringConnectionOptions(ctx context.Context, call *aws.Call,
	in *api.ModifyVpcPeeringConnectionOptionsRequest) (*api.ModifyVpcPeeringConnectionOptionsResult, error) {
	out := &api.ModifyVpcPeeringConnectionOptionsResult{}
	_, err := s.changePeering(ctx, call, in.VpcPeeringConnectionId, func(_ *Change, p *ec2api.Peering) error {
		if p.State != peeringActive {
			return aws.Errorf("OperationNotPermitted",
				"Peering %s is not active. Peering options can be added only to active peerings.", p.ID)
		}
		for _, o := range []struct {
			given *api.PeeringConnectionOptionsRequest
			side  *ec2api.PeeringSide
			out   **api.PeeringConnectionOptions
		}{
			{in.RequesterPeeringConnectionOptions, &p.Requester, &out.RequesterPeeringConnectionOptions},
			{in.AccepterPeeringConnectionOptions, &p.Accepter, &out.AccepterPeeringConnectionOptions},
		} {
			if o.given == nil {
				continue
			}
			if o.side.Account != call.Account {
				return aws.Errorf("OperationNotPermitted", "User %s cannot modify the peering options of %s",
					call.Account, o.side.VPC)
			}
			if o.given.AllowDnsResolutionFromRemoteVpc != nil {
				o.side.ResolveDNS = *o.given.AllowDnsResolutionFromRemoteVpc
			}
			*o.out = &api.PeeringConnectionOptions{AllowDnsResolutionFromRemoteVpc: new(o.side.ResolveDNS)}
		}
		return nil
	})
	return out, err
}
