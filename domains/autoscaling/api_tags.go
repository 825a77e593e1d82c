package autoscaling

import (
	"context"
	"slices"
	"strconv"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	tagResourceType = "auto-scaling-group"
	maxTaggedGroups = 25
)

// taggedGroups returns the names of the groups that the tags of a request belong to.
func taggedGroups(tags []api.Tag) []string {
	var names []string
	for _, t := range tags {
		names = append(names, resource.Value(t.ResourceId))
	}
	return sortedSet(names)
}

// addTags adds or replaces tags. Unless a tag says otherwise, it propagates.
func (g *group) addTags(given []api.Tag) (err error) {
	var tags []resource.Tag
	for _, t := range given {
		tags = append(tags, resource.Tag{Key: resource.Value(t.Key), Value: resource.Value(t.Value)})
	}
	if g.Tags, err = tagRules().Add(g.Tags, tags); err != nil {
		return err
	}
	for _, t := range given {
		key := resource.Value(t.Key)
		g.Propagated = filter(g.Propagated, func(other string) bool { return other != key })
		if t.PropagateAtLaunch == nil || *t.PropagateAtLaunch {
			g.Propagated = append(g.Propagated, key)
		}
	}
	return nil
}

// propagates reports whether new instances get a tag. They always get the system tags of the group's stack.
func (g *group) propagates(t resource.Tag) bool {
	return resource.IsStackTag(t.Key) || slices.Contains(g.Propagated, t.Key)
}

func (g *group) removeTags(given []api.Tag) error {
	var keys []string
	for _, t := range given {
		keys = append(keys, resource.Value(t.Key))
	}
	g.Tags = tagRules().Remove(g.Tags, keys)
	g.Propagated = filter(g.Propagated, func(key string) bool { return !slices.Contains(keys, key) })
	return nil
}

// retag changes the tags of all groups that a request names, or of none.
func (s *Service) retag(
	ctx context.Context, account string, tags []api.Tag, modify func(*group, []api.Tag) error,
) error {
	names := taggedGroups(tags)
	if len(names) > maxTaggedGroups {
		return invalid("A request can change the tags of at most %d groups.", maxTaggedGroups)
	}
	for _, t := range tags {
		if t.ResourceType != nil && *t.ResourceType != tagResourceType {
			return invalid("The only valid ResourceType is %s.", tagResourceType)
		}
	}
	return s.transact(ctx, account, func(tx *records.Tx, snap *records.Snapshot) error {
		for _, name := range names {
			found, err := findGroup(snap, name)
			if err != nil {
				return err
			}
			g := records.Edit[group](tx, account, found.ID)
			g.Tags = resource.ApplyStackTags(ctx, g.Tags)
			own := filter(tags, func(t api.Tag) bool { return resource.Value(t.ResourceId) == name })
			if err := modify(g, own); err != nil {
				return err
			}
			tx.Put(g)
		}
		return nil
	})
}

// CreateOrUpdateTags changes the tags of groups. Existing instances keep theirs.
func (s *Service) CreateOrUpdateTags(
	ctx context.Context, call *aws.Call, in *api.CreateOrUpdateTagsType,
) (*none, error) {
	return &none{}, s.retag(ctx, call.Account, in.Tags, (*group).addTags)
}

// DeleteTags removes tags from groups.
func (s *Service) DeleteTags(ctx context.Context, call *aws.Call, in *api.DeleteTagsType) (*none, error) {
	return &none{}, s.retag(ctx, call.Account, in.Tags, (*group).removeTags)
}

func tagViews(g *group) []api.TagDescription {
	views := []api.TagDescription{}
	for _, t := range g.Tags {
		views = append(views, api.TagDescription{
			ResourceId:        &g.Name,
			ResourceType:      new(tagResourceType),
			Key:               &t.Key,
			Value:             &t.Value,
			PropagateAtLaunch: new(g.propagates(t)),
		})
	}
	return views
}

// DescribeTags lists the tags of all groups.
func (s *Service) DescribeTags(ctx context.Context, call *aws.Call, in *api.DescribeTagsType) (*api.TagsType, error) {
	groups, err := s.listGroups(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	var all []api.TagDescription
	for _, g := range groups {
		all = append(all, tagViews(g)...)
	}
	fields := map[string]func(api.TagDescription) string{
		"auto-scaling-group":  func(t api.TagDescription) string { return *t.ResourceId },
		"key":                 func(t api.TagDescription) string { return *t.Key },
		"value":               func(t api.TagDescription) string { return *t.Value },
		"propagate-at-launch": func(t api.TagDescription) string { return strconv.FormatBool(*t.PropagateAtLaunch) },
	}
	for _, f := range in.Filters {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		field := fields[resource.Value(f.Name)]
		if field == nil {
			return nil, invalid("The filter '%s' is not valid. Use auto-scaling-group, key, value or "+
				"propagate-at-launch.", resource.Clip(resource.Value(f.Name)))
		}
		all = slices.DeleteFunc(all, func(t api.TagDescription) bool { return !selected(f.Values, field(t)) })
	}
	request := resource.PageRequest{Call: call, Operation: api.OpDescribeTags, Filters: in.Filters, Token: in.NextToken}
	found, next, err := page(s, request, in.MaxRecords, all, func(t api.TagDescription) string {
		return *t.ResourceId + ":" + *t.Key
	})
	return &api.TagsType{Tags: nonNil(found), NextToken: next}, err
}
