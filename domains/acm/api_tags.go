package acm

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/acm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func tagRules() resource.TagRules {
	return resource.TagRules{Most: 50, Refuse: func(fault resource.TagFault, key string) *aws.Error {
		if fault == resource.TagsTooMany {
			return aws.Errorf(api.CodeTooManyTagsException, "A certificate can have at most 50 tags.")
		}
		return aws.Errorf(api.CodeInvalidTagException, "%s: '%s'", fault, key)
	}}
}

// taggingNeeds keeps a caller who may not tag from doing so at creation.
func taggingNeeds(call *aws.Call, tags []api.Tag) []aws.Permission {
	if len(tags) == 0 {
		return nil
	}
	return []aws.Permission{{Action: "acm:AddTagsToCertificate", Resource: arnOf(call, "*")}}
}

// AddTagsToCertificate adds or replaces tags.
func (s *Service) AddTagsToCertificate(ctx context.Context, call *aws.Call, in *api.AddTagsToCertificateRequest) (*struct{}, error) {
	return &struct{}{}, s.changeTags(ctx, call, *in.CertificateArn, resource.TagMap(resource.TagsFrom(in.Tags)), nil)
}

// RemoveTagsFromCertificate removes tags; one that is given with a value only if it has that value.
func (s *Service) RemoveTagsFromCertificate(ctx context.Context, call *aws.Call, in *api.RemoveTagsFromCertificateRequest) (*struct{}, error) {
	_, err := s.write(ctx, call.Account, func(tx *records.Tx) (*certificate, error) {
		c, err := edit(tx, call.Account, *in.CertificateArn)
		if err == nil {
			c.Tags = slices.DeleteFunc(c.Tags, func(t resource.Tag) bool {
				return slices.ContainsFunc(in.Tags, func(g api.Tag) bool { return *g.Key == t.Key && (g.Value == nil || *g.Value == t.Value) })
			})
		}
		return c, err
	})
	return &struct{}{}, err
}

// ListTagsForCertificate answers the tags.
func (s *Service) ListTagsForCertificate(ctx context.Context, call *aws.Call,
	in *api.ListTagsForCertificateRequest) (*api.ListTagsForCertificateResponse, error) {
	c, err := s.read(ctx, call.Account, *in.CertificateArn)
	if err != nil {
		return nil, err
	}
	return &api.ListTagsForCertificateResponse{Tags: resource.TagsAs[api.Tag](c.Tags)}, nil
}

func (s *Service) changeTags(ctx context.Context, call *aws.Call, arn string, add map[string]string, remove []string) error {
	_, err := s.write(ctx, call.Account, func(tx *records.Tx) (*certificate, error) {
		c, err := edit(tx, call.Account, arn)
		if err == nil {
			c.Tags, err = tagRules().Add(tagRules().Remove(c.Tags, remove), resource.TagList(add))
		}
		return c, err
	})
	return err
}

func (s *Service) listTagged(ctx context.Context, account string) (out []taggingapi.Resource, err error) {
	now, err := s.records.Read(ctx, account)
	if err != nil {
		return nil, resource.StoreError(signingName, err)
	}
	for c := range records.Each[certificate](now) {
		out = append(out, taggingapi.Resource{ARN: c.ARN, Tags: resource.TagMap(c.Tags)})
	}
	return out, nil
}
