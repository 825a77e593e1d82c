package appscaling

import (
	"context"
	"strings"

	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/applicationautoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const maxTags = 50

func tagRules(tooMany string) resource.TagRules {
	return resource.TagRules{Most: maxTags, Refuse: func(fault resource.TagFault, key string) *aws.Error {
		if fault == resource.TagsTooMany {
			return aws.Errorf(tooMany, "A scalable target can have at most %d tags.", maxTags)
		}
		return aws.Errorf(api.CodeValidationException, "%s: '%s'", fault, key)
	}}
}

func findByARN(now *records.Snapshot, call *aws.Call, arn string) (*target, error) {
	id, ours := strings.CutPrefix(arn, targetARN(call.Region, call.Account, ""))
	if t := records.Find[target](now, id); ours && t != nil {
		return t, nil
	}
	return nil,
		aws.Errorf(api.CodeResourceNotFoundException, "No scalable target found with ARN %s.", resource.Clip(arn))
}

func (s *Service) changeTags(ctx context.Context, call *aws.Call, arn string, add map[string]string,
	remove []string) error {
	return s.change(ctx, call, func(tx *records.Tx) error {
		found, err := findByARN(tx.Snapshot(call.Account), call, arn)
		if err != nil {
			return err
		}
		t, rules := *found, tagRules(api.CodeTooManyTagsException)
		t.Tags, err = rules.Add(rules.Remove(t.Tags, remove), resource.TagList(add))
		tx.Put(&t)
		return err
	})
}

func (s *Service) listTagged(ctx context.Context, account string) (all []taggingapi.Resource, err error) {
	now, err := s.records.Read(ctx, account)
	if err != nil {
		return nil, err
	}
	for t := range records.Each[target](now) {
		arn := targetARN(s.deps.Host.Region, account, t.ID)
		all = append(all, taggingapi.Resource{ARN: arn, Tags: resource.TagMap(t.Tags)})
	}
	return all, nil
}

// TagResource adds tags to a target.
func (s *Service) TagResource(ctx context.Context, call *aws.Call,
	in *api.TagResourceRequest) (*api.TagResourceResponse, error) {
	return &api.TagResourceResponse{}, s.changeTags(ctx, call, *in.ResourceARN, in.Tags, nil)
}

// UntagResource removes tags from a target.
func (s *Service) UntagResource(ctx context.Context, call *aws.Call,
	in *api.UntagResourceRequest) (*api.UntagResourceResponse, error) {
	return &api.UntagResourceResponse{}, s.changeTags(ctx, call, *in.ResourceARN, nil, in.TagKeys)
}

// ListTagsForResource returns the tags of a target.
func (s *Service) ListTagsForResource(ctx context.Context, call *aws.Call,
	in *api.ListTagsForResourceRequest) (*api.ListTagsForResourceResponse, error) {
	now, err := s.records.Read(ctx, call.Account)
	if err != nil {
		return nil, resource.StoreError(api.Service, err)
	}
	t, err := findByARN(now, call, *in.ResourceARN)
	if err != nil {
		return nil, err
	}
	return &api.ListTagsForResourceResponse{Tags: resource.TagMap(t.Tags)}, nil
}
