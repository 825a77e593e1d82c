package ec2

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// withoutTags removes the tags that match by key and, if one is given, by value. An empty list matches all. Tags with
// the prefix "aws:" always stay.
func withoutTags(tags []resource.Tag, given []api.Tag) []resource.Tag {
	return slices.DeleteFunc(slices.Clone(tags), func(t resource.Tag) bool {
		if strings.HasPrefix(t.Key, "aws:") {
			return false
		}
		return len(given) == 0 || slices.ContainsFunc(given,
			func(g api.Tag) bool { return resource.Value(g.Key) == t.Key && (g.Value == nil || *g.Value == t.Value) })
	})
}

// CreateTags adds or overwrites tags.
func (s *Service) CreateTags(ctx context.Context, call *aws.Call, in *api.CreateTagsRequest) (*core.None, error) {
	given, groupName := core.CutGroupName(call, in.Tags)
	return s.retag(ctx, call, in.Resources, func(tags []resource.Tag) ([]resource.Tag, error) {
		tags, err := core.TagRules().Add(tags, core.TagsOf(given))
		return core.WithGroupName(tags, groupName), err
	})
}

// DeleteTags removes tags.
func (s *Service) DeleteTags(ctx context.Context, call *aws.Call, in *api.DeleteTagsRequest) (*core.None, error) {
	_, groupName := core.CutGroupName(call, in.Tags)
	return s.retag(ctx, call, in.Resources, func(tags []resource.Tag) ([]resource.Tag, error) {
		if groupName != nil {
			tags = core.WithoutGroupName(tags)
		}
		return withoutTags(tags, in.Tags), nil
	})
}

// retag changes the tags of all resources, or of none if one is rejected. A call that needs several batches is
// rehearsed first. If the store fails between batches, a retry completes the call.
func (s *Service) retag(ctx context.Context, call *aws.Call, ids []string,
	do func([]resource.Tag) ([]resource.Tag, error)) (*core.None, error) {
	if len(ids) > core.MaxIDsPerCall {
		return nil, aws.Errorf("InvalidParameterValue", "A request can change the tags of at most %d resources.",
			core.MaxIDsPerCall)
	}
	change := func(tags []resource.Tag) ([]resource.Tag, error) { return do(resource.ApplyStackTags(ctx, tags)) }
	step := func(ids []string, rehearse bool) error {
		_, err := core.Update(ctx, s.store, call, func(c *core.Change) (*core.None, error) {
			if err := retagAll(ctx, c, ids, change); err != nil {
				return nil, err
			}
			if !rehearse {
				return &core.None{}, nil
			}
			return nil, cmp.Or(c.CheckLimits(s.store.Snapshot(call.Account)), core.ErrRehearsal)
		})
		return err
	}
	if len(ids) > core.BatchSize {
		if err := step(ids, true); !errors.Is(err, core.ErrRehearsal) {
			return nil, err
		}
	}
	for batch := range slices.Chunk(ids, core.BatchSize) {
		if err := step(batch, false); err != nil {
			return nil, err
		}
	}
	return &core.None{}, nil
}

// retagAll decodes and encodes each record once, because many of the IDs can be rules of one large security group.
func retagAll(ctx context.Context, c *core.Change, ids []string,
	do func([]resource.Tag) ([]resource.Tag, error)) error {
	edited := map[string]resource.Record{}
	var order []resource.Record
	for _, id := range ids {
		if err := ctx.Err(); err != nil {
			return err
		}
		kind, recordID, err := recordOf(c.Records, id)
		if err != nil {
			return err
		}
		r, ok := edited[recordID]
		if !ok {
			if r, ok = c.Edit(c.Call.Account, kind, recordID).(resource.Record); !ok {
				return core.NotFound(kind, id)
			}
			edited[recordID] = r
			order = append(order, r)
		}
		tags := &r.Meta().Tags
		if group, ok := r.(*ec2api.SecurityGroup); ok && id != group.ID {
			i := slices.IndexFunc(group.Rules, func(rule ec2api.Rule) bool { return rule.ID == id })
			tags = &group.Rules[i].Tags
		}
		if *tags, err = do(*tags); err != nil {
			return err
		}
	}
	for _, r := range order {
		if err := ctx.Err(); err != nil {
			return err
		}
		c.Put(r)
	}
	return nil
}

// recordOf returns the kind and ID of the record that stores a resource.
func recordOf(snapshot *records.Snapshot, id string) (recordKind, recordID string, err error) {
	kind, ok := core.Kinds().OfID(id)
	if !ok {
		return "", "", aws.Errorf("InvalidID", "The ID '%s' is not valid", resource.Clip(id))
	}
	if kind.Type != api.ResourceTypeSecurityGroupRule {
		return kind.Record, id, nil
	}
	group := records.FindBy[ec2api.SecurityGroup](snapshot, ec2api.ByRule.Is(id))
	if group == nil {
		return "", "", core.NotFound(kind.Record, id)
	}
	return ec2api.KindSecurityGroup, group.ID, nil
}

// eachTagged calls visit for every taggable resource.
func eachTagged(snapshot *records.Snapshot, visit func(id, typ string, tags []resource.Tag)) {
	for _, kind := range core.Kinds() {
		for id, r := range snapshot.All(kind.Record) {
			visit(id, kind.Type, r.(resource.Record).Meta().Tags)
		}
	}
	for g := range records.Each[ec2api.SecurityGroup](snapshot) {
		for _, r := range g.Rules {
			visit(r.ID, api.ResourceTypeSecurityGroupRule, r.Tags)
		}
	}
}

func tagListing() resource.Listing[api.TagDescription] {
	type tag = api.TagDescription
	return resource.Listing[tag]{
		Operation: api.OpDescribeTags,
		ID:        func(t *tag) string { return *t.ResourceId + " " + *t.Key },
		Members:   "key=Key resource-id=ResourceId resource-type=ResourceType value=Value",
	}
}

// DescribeTags lists the tags of the account's resources.
func (s *Service) DescribeTags(ctx context.Context, call *aws.Call,
	in *api.DescribeTagsRequest) (*api.DescribeTagsResult, error) {
	snapshot, err := s.store.ReadAccount(ctx, call)
	if err != nil {
		return nil, err
	}
	keys := map[string]bool{}
	for i := range in.Filters { // an older spelling of "tag:<key>"
		if key, ok := strings.CutPrefix(resource.Value(in.Filters[i].Name), "tag:"); ok {
			keys[key] = true
			in.Filters[i].Name = new("value")
		}
	}
	query := core.Query{Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	pager := core.NewPager(s.sealer, call, tagListing(), query)
	eachTagged(snapshot, func(id, typ string, tags []resource.Tag) {
		for _, t := range tags {
			if len(keys) == 0 || len(keys) == 1 && keys[t.Key] {
				pager.Add(api.TagDescription{Key: new(t.Key), Value: new(t.Value), ResourceId: &id, ResourceType: &typ})
			}
		}
	})
	page, next, err := pager.Page()
	return &api.DescribeTagsResult{Tags: page, NextToken: next}, err
}
