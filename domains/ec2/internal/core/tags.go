package core

import (
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// TagRules are EC2's. Of tags of one key the last one counts, but for those of a new resource.
func TagRules() resource.TagRules {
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

// TagsFor returns the tags that a request gives to what it makes, which is of type typ.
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

// mostTags is how many tags a resource may have.
const mostTags = 50

func APITags(tags []resource.Tag) []api.Tag {
	out := make([]api.Tag, len(tags))
	for i, t := range tags {
		out[i] = api.Tag{Key: new(t.Key), Value: new(t.Value)}
	}
	return out
}

func TagsOf(tags []api.Tag) []resource.Tag {
	out := make([]resource.Tag, len(tags))
	for i, t := range tags {
		out[i] = resource.Tag{Key: resource.Value(t.Key), Value: resource.Value(t.Value)}
	}
	return out
}

// TagsIfAny is apiTags for the results of create operations, which omit an empty tag set.
func TagsIfAny(tags []resource.Tag) []api.Tag {
	if len(tags) == 0 {
		return nil
	}
	return APITags(tags)
}
