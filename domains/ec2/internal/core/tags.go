package core

import (
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// TagRules returns EC2's tag rules. If a key is repeated the last value wins; TagsFor is stricter.
func TagRules() resource.TagRules {
	return resource.TagRules{
		Most: maxTags,
		Refuse: func(fault resource.TagFault, _ string) *aws.Error {
			switch fault {
			case resource.TagTwice:
				return nil
			case resource.TagsTooMany:
				return aws.Errorf("TagLimitExceeded", "More than %d tags specified", maxTags)
			}
			return aws.Errorf("InvalidParameterValue", "%s", fault)
		},
	}
}

// TagsFor validates and returns the tags that a request specifies for a new resource of type typ.
func TagsFor(typ string, specs []api.TagSpecification) ([]resource.Tag, error) {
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
		if tags, err = TagRules().Add(nil, TagsOf(spec.Tags)); err != nil {
			return nil, err
		}
		if len(tags) != len(spec.Tags) {
			return nil, aws.Errorf("InvalidParameterValue", "%s", resource.TagTwice)
		}
	}
	return tags, nil
}

// maxTags is the maximum number of tags on a resource.
const maxTags = 50

// APITags converts stored tags to API tags.
func APITags(tags []resource.Tag) []api.Tag {
	out := make([]api.Tag, len(tags))
	for i, t := range tags {
		out[i] = api.Tag{Key: new(t.Key), Value: new(t.Value)}
	}
	return out
}

// TagsOf converts API tags to stored tags.
func TagsOf(tags []api.Tag) []resource.Tag {
	out := make([]resource.Tag, len(tags))
	for i, t := range tags {
		out[i] = resource.Tag{Key: resource.Value(t.Key), Value: resource.Value(t.Value)}
	}
	return out
}

// TagsIfAny is APITags for the responses of create operations, which omit an empty tag set.
func TagsIfAny(tags []resource.Tag) []api.Tag {
	if len(tags) == 0 {
		return nil
	}
	return APITags(tags)
}
