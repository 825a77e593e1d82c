package ec2

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// mostTags is how many tags a resource may have.
	mostTags = 50
	// mostNamed is how many resources a call may tag or delete, changedAtOnce how many records are changed in one step.
	mostNamed     = 1000
	changedAtOnce = 90
)

// tagRules are EC2's. Of tags of one key the last one counts, but for those of a new resource.
func tagRules() resource.TagRules {
	return resource.TagRules{Most: mostTags, Refuse: func(fault resource.TagFault, _ string) *aws.Error {
		switch fault {
		case resource.TagTwice:
			return nil
		case resource.TagsTooMany:
			return aws.Errorf("TagLimitExceeded", "More than %d tags specified", mostTags)
		}
		return aws.Errorf("InvalidParameterValue", "%s", fault)
	}}
}

// tagsFor returns the tags that a request gives to what it makes, which is of type typ.
func tagsFor(typ string, specs []api.TagSpecification) ([]resource.Tag, error) {
	var tags []resource.Tag
	for _, spec := range specs {
		if resource.Value(spec.ResourceType) != typ {
			return nil, aws.Errorf("InvalidParameterValue",
				"'%s' is not a valid taggable resource type for this operation.",
				resource.Clip(resource.Value(spec.ResourceType)))
		}
		if len(tags) > 0 {
			return nil, aws.Errorf("InvalidParameterValue",
				"The same resource type may not be specified more than once in tag specifications")
		}
		var err error
		if tags, err = tagRules().Add(nil, tagsOf(spec.Tags)); err != nil {
			return nil, err
		}
		if len(tags) != len(spec.Tags) {
			return nil, aws.Errorf("InvalidParameterValue", "%s", resource.TagTwice)
		}
	}
	return tags, nil
}

// withoutTags returns tags without some: those of the same key and, where a value was given, the same value; all
// without any. Those that the cloud has set stay.
func withoutTags(tags []resource.Tag, given []api.Tag) []resource.Tag {
	return slices.DeleteFunc(slices.Clone(tags), func(t resource.Tag) bool {
		if strings.HasPrefix(t.Key, "aws:") {
			return false
		}
		return len(given) == 0 || slices.ContainsFunc(given,
			func(g api.Tag) bool { return resource.Value(g.Key) == t.Key && (g.Value == nil || *g.Value == t.Value) })
	})
}

// CreateTags tags resources.
func (s *Service) CreateTags(ctx context.Context, call *aws.Call, in *api.CreateTagsRequest) (*none, error) {
	return s.retag(ctx, call, in.Resources,
		func(tags []resource.Tag) ([]resource.Tag, error) { return tagRules().Add(tags, tagsOf(in.Tags)) })
}

// DeleteTags takes tags from resources.
func (s *Service) DeleteTags(ctx context.Context, call *aws.Call, in *api.DeleteTagsRequest) (*none, error) {
	return s.retag(ctx, call, in.Resources,
		func(tags []resource.Tag) ([]resource.Tag, error) { return withoutTags(tags, in.Tags), nil })
}

// retag changes the tags of all resources or, when one of them cannot have it, of none. More than are changed in one
// step are looked at first; a call that fails between two steps, because the store is away, is finished by its
// repetition.
func (s *Service) retag(ctx context.Context, call *aws.Call, ids []string,
	do func([]resource.Tag) ([]resource.Tag, error)) (*none, error) {
	if len(ids) > mostNamed {
		return nil, aws.Errorf("InvalidParameterValue", "A request can change the tags of at most %d resources.",
			mostNamed)
	}
	step := func(ids []string, look bool) error {
		_, err := act(ctx, s, call, func(c *change) (*none, error) {
			for _, id := range ids {
				if err := c.retag(id, do); err != nil {
					return nil, err
				}
			}
			if !look {
				return &none{}, nil
			}
			return nil, cmp.Or(c.within(s.records.Snapshot(call.Account)), errLookOnly)
		})
		return err
	}
	if len(ids) > changedAtOnce {
		if err := step(ids, true); !errors.Is(err, errLookOnly) {
			return nil, err
		}
	}
	for some := range slices.Chunk(ids, changedAtOnce) {
		if err := step(some, false); err != nil {
			return nil, err
		}
	}
	return &none{}, nil
}

// errLookOnly ends a change that was made to see whether it can be.
var errLookOnly = errors.New("dry run succeeded")

// retag changes the tags of one resource.
func (c *change) retag(id string, do func([]resource.Tag) ([]resource.Tag, error)) error {
	kind, ok := kinds().OfID(id)
	if !ok {
		return aws.Errorf("InvalidID", "The ID '%s' is not valid", resource.Clip(id))
	}
	if kind.Type == api.ResourceTypeSecurityGroupRule {
		group, i, err := c.editRule(id)
		if err != nil {
			return err
		}
		group.Rules[i].Tags, err = do(group.Rules[i].Tags)
		c.Put(group)
		return err
	}
	r, ok := c.Edit(c.call.Account, kind.Record, id).(resource.Record)
	if !ok {
		return notFound(kind.Record, id)
	}
	var err error
	r.Meta().Tags, err = do(r.Meta().Tags)
	c.Put(r)
	return err
}

// tagged tells of every resource that can have tags, and of its tags.
func (v *view) tagged(tell func(id, typ string, tags []resource.Tag)) {
	for _, kind := range kinds() {
		for id, r := range v.All(kind.Record) {
			tell(id, kind.Type, r.(resource.Record).Meta().Tags)
		}
	}
	for g := range records.Each[ec2api.SecurityGroup](v.Snapshot) {
		for _, r := range g.Rules {
			tell(r.ID, api.ResourceTypeSecurityGroupRule, r.Tags)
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

// DescribeTags answers the tags of the account's resources.
func (s *Service) DescribeTags(ctx context.Context, call *aws.Call,
	in *api.DescribeTagsRequest) (*api.DescribeTagsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	all := []api.TagDescription{}
	v.tagged(func(id, typ string, tags []resource.Tag) {
		for _, t := range tags {
			all = append(all,
				api.TagDescription{Key: new(t.Key), Value: new(t.Value), ResourceId: &id, ResourceType: &typ})
		}
	})
	for i := range in.Filters { // an older spelling of "tag:<key>"
		if key, ok := strings.CutPrefix(resource.Value(in.Filters[i].Name), "tag:"); ok {
			all = slices.DeleteFunc(all, func(t api.TagDescription) bool { return *t.Key != key })
			in.Filters[i].Name = new("value")
		}
	}
	page, next, err := list(s, call, tagListing(), request{nil, in.Filters, in.MaxResults, in.NextToken}, all)
	return &api.DescribeTagsResult{Tags: page, NextToken: next}, err
}
