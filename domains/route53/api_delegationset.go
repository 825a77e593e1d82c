package route53

import (
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
)

const (
	delegationSetPrefix = "/delegationset/"
	maxDelegationSets   = 100
)

// reusableRecord is "<account>.reusable.<id>": name servers that several zones are created with.
type reusableRecord struct {
	Version         int      `json:"version"`
	ID              string   `json:"id"`
	CallerReference string   `json:"caller_reference"`
	NameServers     []string `json:"name_servers"`
}

func (r *reusableRecord) view() api.DelegationSet {
	set := delegationSet(&zoneRecord{DelegationSet: r.ID, NameServers: r.NameServers})
	set.CallerReference = &r.CallerReference
	return *set
}

func noSuchDelegationSet(id string) *aws.Error {
	return aws.Errorf(api.CodeNoSuchDelegationSet, "No reusable delegation set found with ID: %s", clip(id))
}

func delegationSetID(given *string) string {
	return strings.TrimPrefix(value(given), delegationSetPrefix)
}

// CreateReusableDelegationSet makes a set of the cloud's name servers, or of those that a zone has.
func (s *Service) CreateReusableDelegationSet(ctx context.Context, call *aws.Call,
	in *api.CreateReusableDelegationSetRequest) (*api.CreateReusableDelegationSetResponse, error) {
	r := &reusableRecord{CallerReference: value(in.CallerReference), NameServers: s.deps.NameServers}
	r.ID = "N" + strings.ToUpper(strings.ReplaceAll(uuidOf(call.Account, kindReusable, r.CallerReference), "-", ""))[:16]
	if in.HostedZoneId != nil {
		z, err := s.getZone(ctx, call.Account, *in.HostedZoneId)
		switch {
		case hasCode(err, api.CodeNoSuchHostedZone):
			return nil, aws.Errorf(api.CodeHostedZoneNotFound, "No hosted zone found with ID: %s", clip(*in.HostedZoneId))
		case err != nil:
			return nil, err
		case z.private():
			return nil, aws.Errorf(api.CodeInvalidArgument, "A private hosted zone has no delegation set.")
		case z.DelegationSet != "":
			return nil, aws.Errorf(api.CodeDelegationSetAlreadyReusable, "The zone's delegation set is already reusable.")
		}
		r.NameServers = z.NameServers
	}
	all, err := s.reusables.list(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	if len(all) >= maxDelegationSets {
		return nil,
			aws.Errorf(api.CodeLimitsExceeded, "An account can have at most %d delegation sets.", maxDelegationSets)
	}
	existing, err := s.reusables.create(ctx, call.Account, r.ID, r)
	if existing != nil {
		return nil, aws.Errorf(api.CodeDelegationSetAlreadyCreated,
			"A delegation set has already been created with the specified caller reference.")
	}
	if err == nil && in.HostedZoneId != nil {
		_, err = s.editZone(ctx, call.Account, *in.HostedZoneId, func(z *zoneRecord) error {
			z.DelegationSet = r.ID
			return nil
		})
	}
	return &api.CreateReusableDelegationSetResponse{
		DelegationSet: new(r.view()), Location: new(locationRoot + delegationSetPrefix + r.ID),
	}, err
}

// GetReusableDelegationSet answers one set.
func (s *Service) GetReusableDelegationSet(ctx context.Context, call *aws.Call,
	in *api.GetReusableDelegationSetRequest) (*api.GetReusableDelegationSetResponse, error) {
	r, err := s.reusables.get(ctx, call.Account, delegationSetID(in.Id))
	if err != nil {
		return nil, err
	}
	return &api.GetReusableDelegationSetResponse{DelegationSet: new(r.view())}, nil
}

// ListReusableDelegationSets lists the account's sets.
func (s *Service) ListReusableDelegationSets(ctx context.Context, call *aws.Call,
	in *api.ListReusableDelegationSetsRequest) (*api.ListReusableDelegationSetsResponse, error) {
	all, err := s.reusables.list(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	p, err := pageOf(all, func(r *reusableRecord) string { return r.ID }, in.Marker, in.MaxItems)
	return &api.ListReusableDelegationSetsResponse{
		DelegationSets: views(p.items, (*reusableRecord).view), IsTruncated: new(p.next != nil),
		Marker: new(value(in.Marker)), NextMarker: p.next, MaxItems: p.limit,
	}, err
}

// DeleteReusableDelegationSet deletes a set that no zone has.
func (s *Service) DeleteReusableDelegationSet(ctx context.Context, call *aws.Call,
	in *api.DeleteReusableDelegationSetRequest) (*api.DeleteReusableDelegationSetResponse, error) {
	err := s.reusables.delete(ctx, call.Account, delegationSetID(in.Id), func(r *reusableRecord) error {
		zones, err := s.listZones(ctx, call.Account)
		if slices.ContainsFunc(zones, func(z *zoneRecord) bool { return z.DelegationSet == r.ID }) {
			return aws.Errorf(api.CodeDelegationSetInUse, "The delegation set %s has hosted zones.", r.ID)
		}
		return err
	})
	return &api.DeleteReusableDelegationSetResponse{}, err
}
