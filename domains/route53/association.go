package route53

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// vpcRef is a VPC that a private zone is answered in, with the account that has it.
type vpcRef struct {
	ID      string `json:"id"`
	Account string `json:"account"`
}

// pointerRecord leads to a private zone from outside of its account. As "000000000000.vpc.<vpc>.<hash of a name>" it
// claims a name in a VPC: it is written in one batch with the zone, and void once the zone no longer has the VPC. As
// "000000000000.owner.<zone id>" it lets an authorized account find the zone.
type pointerRecord struct {
	Version int    `json:"version"`
	Account string `json:"account"`
	Zone    string `json:"zone"`
}

func claimPrefix(vpc string) string { return prefix(systemAccount, kindVPC) + vpc + "." }
func claimKey(vpc, name string) string {
	return claimPrefix(vpc) + uuidOf(systemAccount, kindVPC, name)
}
func ownerKey(zone string) string { return prefix(systemAccount, kindOwner) + zone }

func (z *zoneRecord) vpcIndex(id string) int {
	return slices.IndexFunc(z.VPCs, func(v vpcRef) bool { return v.ID == id })
}

func conflictingDomain(vpc, name string) *aws.Error {
	return aws.Errorf(api.CodeConflictingDomainExists,
		"The VPC %s has already been associated with a hosted zone with the same domain name %s", vpc, name)
}

// vpcID checks the form of a VPC of a request, and returns its id.
func (s *Service) vpcID(vpc *api.VPC) (string, error) {
	id, region := value(value(vpc).VPCId), value(value(vpc).VPCRegion)
	if !resource.IsID("vpc-", id) {
		return "", aws.Errorf(api.CodeInvalidVPCId, "The VPC ID '%s' is invalid.", clip(id))
	}
	// The API takes AWS's regions only, so a cloud with another name answers to any of them.
	if region != "" && region != s.deps.Region && slices.Contains(api.VPCRegionValues(), s.deps.Region) {
		return "", aws.Errorf(api.CodeInvalidVPCId, "The VPC %s is not in region %s: this cloud's region is %s.",
			id, clip(region), s.deps.Region)
	}
	return id, nil
}

// ownVPC is vpcID for a VPC that the account must have.
func (s *Service) ownVPC(ctx context.Context, account string, vpc *api.VPC) (vpcRef, error) {
	id, err := s.vpcID(vpc)
	if err != nil {
		return vpcRef{}, err
	}
	switch has, err := s.deps.HasVPC(ctx, account, id); {
	case err != nil:
		return vpcRef{}, storeError("read VPC", id, err)
	case !has:
		return vpcRef{}, aws.Errorf(api.CodeInvalidVPCId, "The VPC %s does not exist in this account.", id)
	}
	return vpcRef{ID: id, Account: account}, nil
}

func (s *Service) vpcView(id string) api.VPC { return api.VPC{VPCId: &id, VPCRegion: &s.deps.Region} }

// pointedAt returns the zone of a pointer, nil if the pointer is absent or void, and the pointer's revision.
func (s *Service) pointedAt(ctx context.Context, key string) (*zoneRecord, uint64, error) {
	p, rev, err := s.pointers.Get(ctx, key)
	var z *zoneRecord
	if err == nil {
		z, _, err = s.zones.Get(ctx, zoneKey(p.Account, p.Zone))
	}
	_, kind, rest, _ := splitKey(key)
	vpc, _, _ := strings.Cut(rest, ".")
	switch {
	case errors.Is(err, kvstore.ErrNotFound), err == nil && kind == kindVPC && z.vpcIndex(vpc) < 0:
		return nil, rev, nil
	case err != nil:
		return nil, 0, storeError("read", key, err)
	}
	return z, rev, nil
}

// point writes a pointer together with the zone's record; expect is the pointer's revision, nil for any.
func (s *Service) point(z *zoneRecord, key string, expect *uint64) error {
	stored, err := s.pointers.Encode(&pointerRecord{Account: z.Account, Zone: z.ID})
	z.alongside = append(z.alongside, kvstore.Write{Key: key, Value: stored, Expect: expect})
	return err
}

// associate adds a VPC to a zone's record, unless another zone has the name there.
func (s *Service) associate(ctx context.Context, z *zoneRecord, vpc vpcRef) error {
	holder, rev, err := s.pointedAt(ctx, claimKey(vpc.ID, z.Name))
	if err != nil {
		return err
	}
	if holder != nil {
		return conflictingDomain(vpc.ID, z.Name)
	}
	z.VPCs = append(z.VPCs, vpc)
	return s.point(z, claimKey(vpc.ID, z.Name), &rev)
}

// dropIfVoid deletes a pointer that is void. One that stays harms nobody, and is tried again within an hour.
func (s *Service) dropIfVoid(ctx context.Context, key string) {
	z, rev, err := s.pointedAt(ctx, key)
	if err == nil && z == nil && rev != 0 {
		err = s.pointers.DeleteAt(ctx, key, rev)
	}
	if err != nil && !errors.Is(err, kvstore.ErrConflict) {
		s.deps.Log.WarnContext(ctx, "cannot delete hosted zone pointer", "key", key, "error", err)
	}
}

// dropPointers deletes the pointers to a deleted zone.
func (s *Service) dropPointers(ctx context.Context, z *zoneRecord) {
	for _, vpc := range z.VPCs {
		s.dropIfVoid(ctx, claimKey(vpc.ID, z.Name))
	}
	if z.private() {
		s.dropIfVoid(ctx, ownerKey(z.ID))
	}
}

// ownerOf returns the account of a zone that has ever authorized a VPC, and the caller's for all others.
func (s *Service) ownerOf(ctx context.Context, caller, givenID string) (string, error) {
	id, ok := bareID(givenID, zonePrefix)
	if !ok {
		return "", noSuchZone(givenID)
	}
	z, _, err := s.pointedAt(ctx, ownerKey(id))
	return cmp.Or(value(z).Account, caller), err
}
