package route53

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
)

// AWS's limits of CIDR collections.
const (
	maxCollections = 5
	maxBlocks      = 1000
	longestBlock4  = 24
	longestBlock6  = 48
)

// collectionRecord is "<account>.cidr.<id>": a CIDR collection, for IP-based routing.
type collectionRecord struct {
	Version         int    `json:"version"`
	ID              string `json:"id"`
	Name            string `json:"name"`
	CallerReference string `json:"caller_reference"`
	// Revision is the API's Version.
	Revision int64 `json:"revision"`
	// Blocks maps each block to its location.
	Blocks map[netip.Prefix]string `json:"blocks"`
}

func (c *collectionRecord) view() api.CollectionSummary {
	return api.CollectionSummary{Id: &c.ID, Name: &c.Name, Version: &c.Revision, Arn: new(arnOf("cidrcollection", c.ID))}
}

func (c *collectionRecord) locations() []string {
	return slices.Compact(slices.Sorted(maps.Values(c.Blocks)))
}

func (c *collectionRecord) has(at dnsapi.CIDR) bool {
	return c.ID == at.Collection && (at.Location == dnsapi.Anywhere || slices.Contains(c.locations(), at.Location))
}

func (c *collectionRecord) change(ch api.CidrCollectionChange) error {
	location, put := value(ch.LocationName), value(ch.Action) == api.CidrCollectionChangeActionPUT
	for _, text := range ch.CidrList {
		block, err := netip.ParsePrefix(text)
		switch bits := block.Bits(); {
		case err != nil || block != block.Masked() || bits < 1 || bits > longestBlock6 ||
			block.Addr().Is4() && bits > longestBlock4:
			return invalidInput("'%s' is not a CIDR block from /1 to /%d for IPv4 or /%d for IPv6",
				clip(text), longestBlock4, longestBlock6)
		case put && cmp.Or(c.Blocks[block], location) != location:
			return invalidInput("The CIDR block %s is already in location %s", block, c.Blocks[block])
		case put:
			c.Blocks[block] = location
		case c.Blocks[block] == location:
			delete(c.Blocks, block)
		}
	}
	return nil
}

func noSuchCollection(id string) *aws.Error {
	return aws.Errorf(api.CodeNoSuchCidrCollectionException, "No CIDR collection found with ID: %s", clip(id))
}

// CreateCidrCollection makes an empty collection. The same name and caller reference again answer the same one.
func (s *Service) CreateCidrCollection(ctx context.Context, call *aws.Call,
	in *api.CreateCidrCollectionRequest) (*api.CreateCidrCollectionResponse, error) {
	c := &collectionRecord{
		ID: uuidOf(call.Account, kindCollection, value(in.Name)), Name: value(in.Name),
		CallerReference: value(in.CallerReference), Revision: 1, Blocks: map[netip.Prefix]string{},
	}
	all, err := s.collections.list(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	if len(slices.DeleteFunc(all, func(other *collectionRecord) bool { return other.ID == c.ID })) >= maxCollections {
		return nil,
			aws.Errorf(api.CodeLimitsExceeded, "An account can have at most %d CIDR collections.", maxCollections)
	}
	existing, err := s.collections.create(ctx, call.Account, c.ID, c)
	if existing != nil && existing.CallerReference != c.CallerReference {
		return nil, aws.Errorf(api.CodeCidrCollectionAlreadyExistsException,
			"A CIDR collection with the name %s already exists.", c.Name)
	}
	return &api.CreateCidrCollectionResponse{
		Collection: new(api.CidrCollection(cmp.Or(existing, c).view())),
		Location:   new(locationRoot + "/cidrcollection/" + c.ID),
	}, err
}

// ChangeCidrCollection adds and removes blocks, all or none. A location that record sets use keeps at least one.
func (s *Service) ChangeCidrCollection(ctx context.Context, call *aws.Call,
	in *api.ChangeCidrCollectionRequest) (*api.ChangeCidrCollectionResponse, error) {
	c, err := s.collections.update(ctx, call.Account, value(in.Id), func(c *collectionRecord) error {
		if in.CollectionVersion != nil && *in.CollectionVersion != c.Revision {
			return aws.Errorf(api.CodeCidrCollectionVersionMismatchException, "The collection has version %d.", c.Revision)
		}
		before := c.locations()
		for _, ch := range in.Changes {
			if err := c.change(ch); err != nil {
				return err
			}
		}
		if len(c.Blocks) > maxBlocks {
			return aws.Errorf(api.CodeLimitsExceeded, "A CIDR collection can have at most %d blocks.", maxBlocks)
		}
		c.Revision++
		after := c.locations()
		gone := slices.DeleteFunc(before, func(location string) bool { return slices.Contains(after, location) })
		return s.refuseUsed(ctx, call.Account, c.ID, gone, api.CodeCidrBlockInUseException)
	})
	if err != nil {
		return nil, err
	}
	change, err := s.newChange(ctx, call.Account, &zoneRecord{ID: c.ID}, "") // of no zone, and so INSYNC
	return &api.ChangeCidrCollectionResponse{Id: &change.id}, err
}

// refuseUsed answers with code if a record set of the account uses one of some locations of a collection.
func (s *Service) refuseUsed(ctx context.Context, account, collection string, locations []string, code string) error {
	if len(locations) == 0 {
		return nil
	}
	zones, err := s.listZones(ctx, account)
	if err != nil {
		return err
	}
	for _, z := range zones {
		c, err := s.contentOf(ctx, z)
		if err != nil {
			return err
		}
		for set := range c.all() {
			if at := set.Routing.CIDR; at.Collection == collection && slices.Contains(locations, at.Location) {
				return aws.Errorf(code, "The location '%s' is used by the record set %s.", at.Location, label(&set))
			}
		}
	}
	return nil
}

// DeleteCidrCollection deletes a collection that is empty and unused.
func (s *Service) DeleteCidrCollection(ctx context.Context, call *aws.Call,
	in *api.DeleteCidrCollectionRequest) (*api.DeleteCidrCollectionResponse, error) {
	err := s.collections.delete(ctx, call.Account, value(in.Id), func(c *collectionRecord) error {
		if len(c.Blocks) > 0 {
			return aws.Errorf(api.CodeCidrCollectionInUseException, "The CIDR collection is not empty.")
		}
		return s.refuseUsed(ctx, call.Account, c.ID, []string{dnsapi.Anywhere}, api.CodeCidrCollectionInUseException)
	})
	return &api.DeleteCidrCollectionResponse{}, err
}

// ListCidrCollections lists the account's collections.
func (s *Service) ListCidrCollections(ctx context.Context, call *aws.Call,
	in *api.ListCidrCollectionsRequest) (*api.ListCidrCollectionsResponse, error) {
	all, err := s.collections.list(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	p, err := pageOf(all, func(c *collectionRecord) string { return c.ID }, in.NextToken, in.MaxResults)
	return &api.ListCidrCollectionsResponse{
		CidrCollections: views(p.items, (*collectionRecord).view), NextToken: p.next,
	}, err
}

// ListCidrLocations lists the locations that have blocks.
func (s *Service) ListCidrLocations(ctx context.Context, call *aws.Call,
	in *api.ListCidrLocationsRequest) (*api.ListCidrLocationsResponse, error) {
	c, err := s.collections.get(ctx, call.Account, value(in.CollectionId))
	if err != nil {
		return nil, err
	}
	all := views(c.locations(), func(name string) api.LocationSummary { return api.LocationSummary{LocationName: &name} })
	p, err := pageOf(all, func(l api.LocationSummary) string { return *l.LocationName }, in.NextToken, in.MaxResults)
	return &api.ListCidrLocationsResponse{CidrLocations: p.items, NextToken: p.next}, err
}

// ListCidrBlocks lists the blocks of a collection, or of one of its locations.
func (s *Service) ListCidrBlocks(ctx context.Context, call *aws.Call,
	in *api.ListCidrBlocksRequest) (*api.ListCidrBlocksResponse, error) {
	c, err := s.collections.get(ctx, call.Account, value(in.CollectionId))
	if err != nil {
		return nil, err
	}
	var all []api.CidrBlockSummary
	for block, location := range c.Blocks {
		if in.LocationName == nil || location == *in.LocationName {
			all = append(all, api.CidrBlockSummary{CidrBlock: new(block.String()), LocationName: &location})
		}
	}
	if in.LocationName != nil && len(all) == 0 {
		return nil, aws.Errorf(api.CodeNoSuchCidrLocationException, "The collection has no location %s.", *in.LocationName)
	}
	p, err := pageOf(all, func(b api.CidrBlockSummary) string { return *b.CidrBlock }, in.NextToken, in.MaxResults)
	return &api.ListCidrBlocksResponse{CidrBlocks: p.items, NextToken: p.next}, err
}
