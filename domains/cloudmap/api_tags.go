package cloudmap

import (
	"context"

	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const maxTags = 50

func tagRules() resource.TagRules {
	return resource.TagRules{Most: maxTags, Refuse: func(fault resource.TagFault, key string) *aws.Error {
		if fault == resource.TagsTooMany {
			return aws.Errorf(api.CodeTooManyTagsException, "A resource can have at most %d tags.", maxTags)
		}
		return aws.Errorf(api.CodeInvalidInput, "%s: '%s'", fault, key)
	}}
}

func findByARN(now *records.Snapshot, call *aws.Call, arn string) (resource.Record, error) {
	for _, kind := range []string{kindNamespace, kindService} {
		id := idOf(call, kind, arn)
		if r, ok := now.Get(kind, id).(resource.Record); ok && id != arn {
			return r, nil
		}
	}
	return nil, aws.Errorf(api.CodeResourceNotFoundException, "No resource found with ARN %s.", resource.Clip(arn))
}

func (s *Service) changeTags(ctx context.Context, call *aws.Call, arn string, add []resource.Tag, remove []string) error {
	_, err := change(ctx, s, call, func(tx *records.Tx, now *records.Snapshot) (resource.Record, error) {
		r, err := findByARN(now, call, arn)
		if err != nil {
			return nil, err
		}
		r = tx.Edit(call.Account, r.Kind(), r.Meta().ID).(resource.Record)
		r.Meta().Tags, err = tagRules().Add(tagRules().Remove(r.Meta().Tags, remove), add)
		tx.Put(r)
		return r, err
	})
	return err
}

func (s *Service) taggable(kind string) taggingapi.Kind {
	return taggingapi.Kind{
		Type: signingName + ":" + kind, Tag: signingName + ":TagResource", Untag: signingName + ":UntagResource",
		List: func(ctx context.Context, account string) (all []taggingapi.Resource, err error) {
			now, err := s.records.Read(ctx, account)
			if err != nil {
				return nil, err
			}
			for id, r := range now.All(kind) {
				tags := resource.TagMap(r.(resource.Record).Meta().Tags)
				all = append(all, taggingapi.Resource{ARN: arnOf(s.deps.Host.Region, account, kind, id), Tags: tags})
			}
			return all, nil
		},
		Change: func(ctx context.Context, call *aws.Call, arn string, add map[string]string, remove []string) error {
			return s.changeTags(ctx, call, arn, resource.TagList(add), remove)
		},
	}
}

// TagResource adds tags to a namespace or a service.
func (s *Service) TagResource(ctx context.Context, call *aws.Call,
	in *api.TagResourceRequest) (*api.TagResourceResponse, error) {
	return &api.TagResourceResponse{}, s.changeTags(ctx, call, *in.ResourceARN, resource.TagsFrom(in.Tags), nil)
}

// UntagResource removes tags.
func (s *Service) UntagResource(ctx context.Context, call *aws.Call,
	in *api.UntagResourceRequest) (*api.UntagResourceResponse, error) {
	return &api.UntagResourceResponse{}, s.changeTags(ctx, call, *in.ResourceARN, nil, in.TagKeys)
}

// ListTagsForResource returns the tags of a namespace or a service.
func (s *Service) ListTagsForResource(ctx context.Context, call *aws.Call,
	in *api.ListTagsForResourceRequest) (*api.ListTagsForResourceResponse, error) {
	now, err := s.records.Read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	r, err := findByARN(now, call, *in.ResourceARN)
	if err != nil {
		return nil, err
	}
	return &api.ListTagsForResourceResponse{Tags: resource.TagsAs[api.Tag](r.Meta().Tags)}, nil
}
