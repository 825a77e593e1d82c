package eks

import (
	"context"

	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

var taggedKinds = []string{kindCluster, kindNodegroup, kindProfile, kindAccessEntry, kindAddon, kindPodIdentity, kindProvider}

func tagRules(code string) resource.TagRules {
	return resource.TagRules{Most: 50, Refuse: func(fault resource.TagFault, _ string) *aws.Error {
		return aws.Errorf(code, "%s", fault)
	}}
}

func byARN(now *records.Snapshot, arn string) (record, error) {
	if parsed, err := aws.ParseARN(arn); err != nil || parsed.Service != api.Service {
		return nil, aws.Errorf(api.CodeBadRequestException, "'%s' is not the ARN of an EKS resource.", resource.Clip(arn))
	}
	for _, kind := range taggedKinds {
		for _, r := range now.All(kind) {
			if r := r.(record); r.base().ARN == arn {
				return r, nil
			}
		}
	}
	return nil, aws.Errorf(api.CodeNotFoundException, "The resource %s was not found.", resource.Clip(arn))
}

func (s *Service) retag(ctx context.Context, call *aws.Call, arn string, add map[string]string, remove []string) error {
	_, err := act(ctx, s, call, func(c *change) (none, error) {
		old, err := byARN(c.now(), arn)
		if err != nil {
			return none{}, err
		}
		r, rules := c.Edit(call.Account, old.Kind(), old.base().ID).(record), tagRules(api.CodeBadRequestException)
		r.base().Tags, err = rules.Add(rules.Remove(old.base().Tags, remove), resource.TagList(add))
		c.Put(r)
		return none{}, err
	})
	return err
}

// TagResource adds tags, or replaces their values.
func (s *Service) TagResource(ctx context.Context, call *aws.Call, in *api.TagResourceRequest) (*api.TagResourceResponse, error) {
	return &api.TagResourceResponse{}, s.retag(ctx, call, *in.ResourceArn, in.Tags, nil)
}

// UntagResource removes tags.
func (s *Service) UntagResource(ctx context.Context, call *aws.Call,
	in *api.UntagResourceRequest) (*api.UntagResourceResponse, error) {
	return &api.UntagResourceResponse{}, s.retag(ctx, call, *in.ResourceArn, nil, in.TagKeys)
}

// ListTagsForResource returns the tags of any resource of the service.
func (s *Service) ListTagsForResource(ctx context.Context, call *aws.Call,
	in *api.ListTagsForResourceRequest) (*api.ListTagsForResourceResponse, error) {
	now, err := s.read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	r, err := byARN(now, *in.ResourceArn)
	if err != nil {
		return nil, err
	}
	return &api.ListTagsForResourceResponse{Tags: resource.TagMap(r.base().Tags)}, nil
}

func (s *Service) taggable() []taggingapi.Kind {
	return mapped(taggedKinds, func(kind string) taggingapi.Kind {
		return taggingapi.Kind{
			Type: "eks:" + kind, Tag: "eks:" + api.OpTagResource, Untag: "eks:" + api.OpUntagResource, Change: s.retag,
			List: func(ctx context.Context, account string) (all []taggingapi.Resource, err error) {
				now, err := s.read(ctx, account)
				if err != nil {
					return nil, err
				}
				for _, r := range now.All(kind) {
					e := r.(record).base()
					all = append(all, taggingapi.Resource{ARN: e.ARN, Tags: resource.TagMap(e.Tags)})
				}
				return all, nil
			},
		}
	})
}
