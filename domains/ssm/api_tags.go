package ssm

import (
	"cmp"
	"context"
	"errors"

	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func tagRules() resource.TagRules {
	return resource.TagRules{Most: 50, Refuse: func(fault resource.TagFault, key string) *aws.Error {
		if fault == resource.TagsTooMany {
			return aws.Errorf(api.CodeTooManyTagsError, "A parameter can have at most 50 tags.")
		}
		return aws.Errorf("ValidationException", "%s: '%s'", fault, key)
	}}
}

func checkResourceType(kind string) error {
	if kind != api.ResourceTypeForTaggingParameter {
		return aws.Errorf(api.CodeInvalidResourceType, "The only supported resource type is Parameter.")
	}
	return nil
}

// tagError gives a missing parameter the code that the operations on tags have for it.
func tagError(err error) error {
	if refused, ok := errors.AsType[*aws.Error](err); ok && refused.Code == api.CodeParameterNotFound {
		return aws.Errorf(api.CodeInvalidResourceId, "%s", refused.Message)
	}
	return err
}

// AddTagsToResource adds or replaces tags.
func (s *Service) AddTagsToResource(ctx context.Context, call *aws.Call, in *api.AddTagsToResourceRequest) (*api.AddTagsToResourceResult, error) {
	if err := checkResourceType(*in.ResourceType); err != nil {
		return nil, err
	}
	return &api.AddTagsToResourceResult{},
		s.changeTags(ctx, call, parse(call, *in.ResourceId).arn(), resource.TagMap(resource.TagsFrom(in.Tags)), nil)
}

// RemoveTagsFromResource removes tags.
func (s *Service) RemoveTagsFromResource(ctx context.Context, call *aws.Call,
	in *api.RemoveTagsFromResourceRequest) (*api.RemoveTagsFromResourceResult, error) {
	if err := checkResourceType(*in.ResourceType); err != nil {
		return nil, err
	}
	return &api.RemoveTagsFromResourceResult{}, s.changeTags(ctx, call, parse(call, *in.ResourceId).arn(), nil, in.TagKeys)
}

// ListTagsForResource answers the tags of a parameter.
func (s *Service) ListTagsForResource(ctx context.Context, call *aws.Call, in *api.ListTagsForResourceRequest) (*api.ListTagsForResourceResult, error) {
	p, err := s.read(ctx, call, *in.ResourceId)
	if err := cmp.Or(checkResourceType(*in.ResourceType), tagError(err)); err != nil {
		return nil, err
	}
	return &api.ListTagsForResourceResult{TagList: resource.TagsAs[api.Tag](p.Tags)}, nil
}

func (s *Service) changeTags(ctx context.Context, call *aws.Call, arn string, add map[string]string, remove []string) error {
	return tagError(s.edit(ctx, call, arn, func(p *parameter) (err error) {
		if s.arn(p) != arn { // policies were asked about arn
			return notFound(arn)
		}
		p.Tags, err = tagRules().Add(tagRules().Remove(p.Tags, remove), resource.TagList(add))
		return err
	}))
}

func (s *Service) listTagged(ctx context.Context, account string) (out []taggingapi.Resource, err error) {
	now, err := s.snapshot(ctx, account)
	if err != nil {
		return nil, err
	}
	for p := range records.Each[parameter](now) {
		out = append(out, taggingapi.Resource{ARN: s.arn(p), Tags: resource.TagMap(p.Tags)})
	}
	return out, nil
}
