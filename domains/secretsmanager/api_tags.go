package secretsmanager

import (
	"cmp"
	"context"

	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func tagRules() resource.TagRules {
	return resource.TagRules{Most: 50, Refuse: func(fault resource.TagFault, key string) *aws.Error {
		return aws.Errorf(api.CodeInvalidParameterException, "%s: '%s'", fault, key)
	}}
}

// TagResource adds or replaces tags.
func (s *Service) TagResource(ctx context.Context, call *aws.Call, in *api.TagResourceRequest) (*struct{}, error) {
	return &struct{}{}, s.changeTags(ctx, call, *in.SecretId, resource.TagMap(resource.TagsFrom(in.Tags)), nil)
}

// UntagResource removes tags.
func (s *Service) UntagResource(ctx context.Context, call *aws.Call, in *api.UntagResourceRequest) (*struct{}, error) {
	return &struct{}{}, s.changeTags(ctx, call, *in.SecretId, nil, in.TagKeys)
}

func (s *Service) changeTags(ctx context.Context, call *aws.Call, arn string, add map[string]string, remove []string) error {
	_, err := s.edit(ctx, call.Account, arn, func(c *secret) (err error) {
		if c.ARN != arn { // policies were asked about arn
			return invalid("Specify the secret by its complete ARN.")
		}
		c.Tags, err = tagRules().Add(tagRules().Remove(c.Tags, remove), resource.TagList(add))
		return cmp.Or(c.checkLive(), err)
	})
	return err
}

func (s *Service) listTagged(ctx context.Context, account string) (out []taggingapi.Resource, err error) {
	all, err := s.list(ctx, account)
	for _, c := range all {
		out = append(out, taggingapi.Resource{ARN: c.ARN, Tags: resource.TagMap(c.Tags)})
	}
	return out, err
}
