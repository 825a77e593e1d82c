package instance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// AWS's limits and defaults for placement groups.
const (
	maxPlacementGroups = 500
	maxGroupName       = 255
	maxPartitions      = 7
	defaultPartitions  = 2
)

func groupNamed(b *records.Snapshot, name string) (*ec2api.PlacementGroup, error) {
	if g := records.FindBy[ec2api.PlacementGroup](b, ec2api.ByName.Is(name)); g != nil {
		return g, nil
	}
	return nil, core.NotFound(ec2api.KindPlacementGroup, name)
}

func (s *Service) placementGroup(g *ec2api.PlacementGroup) api.PlacementGroup {
	return api.PlacementGroup{
		GroupArn:       new(s.region.ARN(g.Account, api.ResourceTypePlacementGroup, g.Name)),
		GroupId:        new(g.ID),
		GroupName:      new(g.Name),
		PartitionCount: core.NonZero(g.Partitions),
		SpreadLevel:    core.OptionalString(g.SpreadLevel),
		State:          new(api.PlacementGroupStateAvailable),
		Strategy:       new(g.Strategy),
		Tags:           core.APITags(g.Tags),
	}
}

// newPlacementGroup validates a request and returns the group without its header.
func newPlacementGroup(in *api.CreatePlacementGroupRequest) (ec2api.PlacementGroup, error) {
	g := ec2api.PlacementGroup{Name: resource.Value(in.GroupName), Strategy: resource.Value(in.Strategy)}
	switch {
	case g.Name == "":
		return g, core.MissingParameter("groupName")
	case len(g.Name) > maxGroupName || strings.ContainsFunc(g.Name, func(r rune) bool { return r < ' ' || r > '~' }):
		return g, core.InvalidValue("groupName", g.Name, "It must be 1 to 255 printable ASCII characters.")
	case g.Strategy == "":
		return g, core.MissingParameter("strategy")
	case in.PartitionCount != nil && g.Strategy != api.PlacementStrategyPartition:
		return g, core.InvalidCombination("partitionCount can be specified only with the strategy partition.")
	case in.SpreadLevel != nil && g.Strategy != api.PlacementStrategySpread:
		return g, core.InvalidCombination("spreadLevel can be specified only with the strategy spread.")
	case g.Strategy == api.PlacementStrategySpread:
		g.SpreadLevel = cmp.Or(resource.Value(in.SpreadLevel), api.SpreadLevelRack)
	case g.Strategy == api.PlacementStrategyPartition:
		g.Partitions = *cmp.Or(in.PartitionCount, new(int32(defaultPartitions)))
		if g.Partitions < 1 || g.Partitions > maxPartitions {
			return g, core.InvalidValue("partitionCount", fmt.Sprint(g.Partitions), "It must be between 1 and 7.")
		}
	}
	return g, nil
}

// CreatePlacementGroup creates an empty placement group.
func (s *Service) CreatePlacementGroup(ctx context.Context, call *aws.Call,
	in *api.CreatePlacementGroupRequest) (*api.CreatePlacementGroupResult, error) {
	g, err := newPlacementGroup(in)
	if err != nil {
		return nil, err
	}
	tags, err := core.TagsFor(api.ResourceTypePlacementGroup, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *change) (*api.CreatePlacementGroupResult, error) {
		if err := c.RequireExtendedSettings("Placement groups"); err != nil {
			return nil, err
		}
		if _, err := groupNamed(c.Records, g.Name); err == nil {
			return nil, aws.Errorf("InvalidPlacementGroup.Duplicate", "The placement group '%s' already exists.",
				g.Name)
		}
		if c.Records.Len(ec2api.KindPlacementGroup) >= maxPlacementGroups {
			return nil, aws.Errorf("PlacementGroupLimitExceeded", "An account can have at most %d placement groups.",
				maxPlacementGroups)
		}
		created := g
		created.Head = c.NewHead(ec2api.KindPlacementGroup, tags)
		c.Put(&created)
		return &api.CreatePlacementGroupResult{PlacementGroup: new(s.placementGroup(&created))}, nil
	})
}

// DescribePlacementGroups lists the account's placement groups. All of them fit on one page.
func (s *Service) DescribePlacementGroups(ctx context.Context, call *aws.Call,
	in *api.DescribePlacementGroupsRequest) (*api.DescribePlacementGroupsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	query := core.Query{IDs: slices.Clone(in.GroupIds), Filters: in.Filters}
	for _, name := range in.GroupNames {
		g, err := groupNamed(v.Snapshot, name)
		if err != nil {
			return nil, err
		}
		query.IDs = append(query.IDs, g.ID)
	}
	l := resource.Listing[api.PlacementGroup]{
		Operation: api.OpDescribePlacementGroups,
		ID:        func(g *api.PlacementGroup) string { return *g.GroupId },
		Missing:   core.Kinds().OfRecord(ec2api.KindPlacementGroup).Missing,
		Tags:      func(g *api.PlacementGroup) []resource.Tag { return core.TagsOf(g.Tags) },
		Members: `group-arn=GroupArn group-id=GroupId group-name=GroupName spread-level=SpreadLevel state=State
			strategy=Strategy`,
	}
	page, _, err := core.ListRecords(s.deps.Sealer, call, l, query, v.Snapshot, s.placementGroup)
	return &api.DescribePlacementGroupsResult{PlacementGroups: page}, err
}

// DeletePlacementGroup deletes a group whose instances are all terminated or shutting down.
func (s *Service) DeletePlacementGroup(ctx context.Context, call *aws.Call,
	in *api.DeletePlacementGroupRequest) (*core.None, error) {
	return update(ctx, s, call, func(c *change) (*core.None, error) {
		g, err := groupNamed(c.Records, resource.Value(in.GroupName))
		if err != nil {
			return nil, err
		}
		if members := groupMembers(c.Records, g.ID); len(members) > 0 {
			return nil, aws.Errorf("InvalidPlacementGroup.InUse",
				"The placement group '%s' is in use by %s and may not be deleted.", g.Name, members[0].ID)
		}
		c.Delete(g)
		return &core.None{}, nil
	})
}

// ModifyInstancePlacement moves a stopped instance to a group or partition. An empty group name removes it from its
// group.
func (s *Service) ModifyInstancePlacement(ctx context.Context, call *aws.Call,
	in *api.ModifyInstancePlacementRequest) (*api.ModifyInstancePlacementResult, error) {
	if err := checkTenancy("Tenancy", in.Tenancy); err != nil {
		return nil, err
	}
	_, err := s.modifyInstance(ctx, call, in.InstanceId, func(c *change, i *ec2api.Instance) error {
		if i.State != ec2api.InstanceStopped {
			return core.IncorrectInstanceState(i, "stopped")
		}
		place := api.Placement{GroupId: in.GroupId, GroupName: in.GroupName, PartitionNumber: in.PartitionNumber}
		if in.GroupId == nil && in.GroupName == nil {
			if in.PartitionNumber == nil {
				return nil
			}
			place.GroupId = new(i.Options.Group.ID)
		}
		return c.joinGroup(i, place)
	})
	return &api.ModifyInstancePlacementResult{Return: new(true)}, err
}
