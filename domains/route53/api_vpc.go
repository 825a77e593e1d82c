package route53

import (
	"context"
	"maps"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
)

// AWS's quotas of one private zone.
const (
	maxVPCs           = 300
	maxAuthorizations = 1000
)

// AssociateVPCWithHostedZone has a private zone answered in one of the caller's VPCs. The zone of another account must
// have authorized that VPC.
func (s *Service) AssociateVPCWithHostedZone(ctx context.Context, call *aws.Call,
	in *api.AssociateVPCWithHostedZoneRequest) (*api.AssociateVPCWithHostedZoneResponse, error) {
	vpc, err := s.ownVPC(ctx, call.Account, in.VPC)
	if err != nil {
		return nil, err
	}
	owner, err := s.ownerOf(ctx, call.Account, value(in.HostedZoneId))
	if err != nil {
		return nil, err
	}
	info, err := s.changeZone(ctx, call.Account, owner, in.HostedZoneId, in.Comment, func(z *zoneRecord) error {
		switch {
		case owner != call.Account && !slices.Contains(z.Authorized, vpc.ID):
			return aws.Errorf(api.CodeNotAuthorizedException,
				"The VPC: %s has not authorized to associate with your hosted zone.", vpc.ID)
		case !z.private():
			return aws.Errorf(api.CodePublicZoneVPCAssociation, "A VPC cannot be associated with a public hosted zone.")
		case len(z.VPCs) >= maxVPCs:
			return aws.Errorf(api.CodeLimitsExceeded, "A hosted zone can be associated with at most %d VPCs.", maxVPCs)
		}
		return s.associate(ctx, z, vpc)
	})
	return &api.AssociateVPCWithHostedZoneResponse{ChangeInfo: info}, err
}

// DisassociateVPCFromHostedZone ends an association, for the owner of the zone or of the VPC.
func (s *Service) DisassociateVPCFromHostedZone(ctx context.Context, call *aws.Call,
	in *api.DisassociateVPCFromHostedZoneRequest) (*api.DisassociateVPCFromHostedZoneResponse, error) {
	vpc, err := s.vpcID(in.VPC)
	if err != nil {
		return nil, err
	}
	owner, err := s.ownerOf(ctx, call.Account, value(in.HostedZoneId))
	if err != nil {
		return nil, err
	}
	var claim string
	info, err := s.changeZone(ctx, call.Account, owner, in.HostedZoneId, in.Comment, func(z *zoneRecord) error {
		i := z.vpcIndex(vpc)
		switch {
		case i < 0 || owner != call.Account && z.VPCs[i].Account != call.Account:
			return aws.Errorf(api.CodeVPCAssociationNotFound, "The VPC %s is not associated with the hosted zone.", vpc)
		case len(z.VPCs) == 1:
			return aws.Errorf(api.CodeLastVPCAssociation, "Cannot remove last VPC association for the private zone.")
		}
		z.VPCs, claim = slices.Delete(z.VPCs, i, i+1), claimKey(vpc, z.Name)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.dropIfVoid(ctx, claim)
	return &api.DisassociateVPCFromHostedZoneResponse{ChangeInfo: info}, nil
}

// ListHostedZonesByVPC lists the private zones of any account that one of the caller's VPCs is associated with.
func (s *Service) ListHostedZonesByVPC(ctx context.Context, call *aws.Call,
	in *api.ListHostedZonesByVPCRequest) (*api.ListHostedZonesByVPCResponse, error) {
	vpc, err := s.ownVPC(ctx, call.Account, &api.VPC{VPCId: in.VPCId, VPCRegion: in.VPCRegion})
	if hasCode(err, api.CodeInvalidVPCId) {
		return nil, invalidInput("The VPC %s in region %s is not owned by you.",
			clip(value(in.VPCId)), clip(value(in.VPCRegion)))
	}
	if err != nil {
		return nil, err
	}
	limit, err := pageLimit(in.MaxItems, maxZonesPage)
	if err != nil {
		return nil, err
	}
	claims := map[string]string{} // keys by zone ID
	for claim, err := range s.pointers.List(ctx, claimPrefix(vpc.ID)) {
		if err != nil {
			return nil, storeError("list hosted zones of", vpc.ID, err)
		}
		if claim.Value.Zone >= value(in.NextToken) {
			claims[claim.Value.Zone] = claim.Key
		}
	}
	var all []api.HostedZoneSummary
	for _, id := range slices.Sorted(maps.Keys(claims)) {
		if len(all) > limit { // the extra zone is the next token
			break
		}
		z, _, err := s.pointedAt(ctx, claims[id])
		if err != nil {
			return nil, err
		}
		if z == nil || z.ID != id {
			continue
		}
		owner := &api.HostedZoneOwner{OwningAccount: &z.Account}
		if z.Service != nil {
			owner = &api.HostedZoneOwner{OwningService: z.Service.ServicePrincipal}
		}
		all = append(all, api.HostedZoneSummary{HostedZoneId: &z.ID, Name: &z.Name, Owner: owner})
	}
	p, err := pageOf(all, func(z api.HostedZoneSummary) string { return *z.HostedZoneId }, in.NextToken, in.MaxItems)
	return &api.ListHostedZonesByVPCResponse{HostedZoneSummaries: p.items, NextToken: p.next, MaxItems: p.limit}, err
}

// CreateVPCAssociationAuthorization lets the owner of a VPC associate it with the caller's private zone.
func (s *Service) CreateVPCAssociationAuthorization(ctx context.Context, call *aws.Call,
	in *api.CreateVPCAssociationAuthorizationRequest) (*api.CreateVPCAssociationAuthorizationResponse, error) {
	vpc, err := s.vpcID(in.VPC)
	if err != nil {
		return nil, err
	}
	z, err := s.editZone(ctx, call.Account, value(in.HostedZoneId), func(z *zoneRecord) error {
		switch {
		case !z.private():
			return invalidInput("A VPC cannot be associated with a public hosted zone.")
		case slices.Contains(z.Authorized, vpc):
			return errUnchanged
		case len(z.Authorized) >= maxAuthorizations:
			return aws.Errorf(api.CodeTooManyVPCAssociationAuthorizations,
				"A hosted zone can have at most %d authorizations.", maxAuthorizations)
		}
		z.Authorized = append(z.Authorized, vpc)
		return s.point(z, ownerKey(z.ID), nil)
	})
	if err != nil {
		return nil, err
	}
	return &api.CreateVPCAssociationAuthorizationResponse{HostedZoneId: &z.ID, VPC: new(s.vpcView(vpc))}, nil
}

// DeleteVPCAssociationAuthorization withdraws an authorization. An association that was made with it stays.
func (s *Service) DeleteVPCAssociationAuthorization(ctx context.Context, call *aws.Call,
	in *api.DeleteVPCAssociationAuthorizationRequest) (*api.DeleteVPCAssociationAuthorizationResponse, error) {
	vpc, err := s.vpcID(in.VPC)
	if err != nil {
		return nil, err
	}
	_, err = s.editZone(ctx, call.Account, value(in.HostedZoneId), func(z *zoneRecord) error {
		i := slices.Index(z.Authorized, vpc)
		if i < 0 {
			return aws.Errorf(api.CodeVPCAssociationAuthorizationNotFound, "The VPC %s is not authorized.", vpc)
		}
		z.Authorized = slices.Delete(z.Authorized, i, i+1)
		return nil
	})
	return &api.DeleteVPCAssociationAuthorizationResponse{}, err
}

// ListVPCAssociationAuthorizations lists the VPCs that a zone has authorized.
func (s *Service) ListVPCAssociationAuthorizations(ctx context.Context, call *aws.Call,
	in *api.ListVPCAssociationAuthorizationsRequest) (*api.ListVPCAssociationAuthorizationsResponse, error) {
	z, err := s.getZone(ctx, call.Account, value(in.HostedZoneId))
	if err != nil {
		return nil, err
	}
	p, err := pageOf(views(z.Authorized, s.vpcView), func(v api.VPC) string { return *v.VPCId }, in.NextToken, in.MaxResults)
	return &api.ListVPCAssociationAuthorizationsResponse{HostedZoneId: &z.ID, VPCs: p.items, NextToken: p.next}, err
}

// GetHostedZoneLimit answers how many record sets or VPCs a zone has and may have.
func (s *Service) GetHostedZoneLimit(ctx context.Context, call *aws.Call,
	in *api.GetHostedZoneLimitRequest) (*api.GetHostedZoneLimitResponse, error) {
	z, err := s.getZone(ctx, call.Account, value(in.HostedZoneId))
	if err != nil {
		return nil, err
	}
	count, limit := z.setCount(), maxSets
	if value(in.Type) == api.HostedZoneLimitTypeMaxVpcsAssociatedByZone {
		if !z.private() {
			return nil, aws.Errorf(api.CodeHostedZoneNotPrivate, "The hosted zone %s is not private.", z.ID)
		}
		count, limit = len(z.VPCs), maxVPCs
	}
	return &api.GetHostedZoneLimitResponse{
		Count: new(int64(count)), Limit: &api.HostedZoneLimit{Type: in.Type, Value: new(int64(limit))},
	}, nil
}
