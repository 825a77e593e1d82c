package acm

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/acm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// AddTagsToCertificate adds or replaces tags.
func (s *Service) AddTagsToCertificate(
	ctx context.Context, call *aws.Call, in *api.AddTagsToCertificateRequest,
) (*struct{}, error) {
	return &struct{}{}, s.certificates().ChangeTags(ctx, call, *in.CertificateArn, resource.TagsFrom(in.Tags), nil)
}

// RemoveTagsFromCertificate removes tags. A tag that is given with a value is removed only if it has that value.
func (s *Service) RemoveTagsFromCertificate(
	ctx context.Context, call *aws.Call, in *api.RemoveTagsFromCertificateRequest,
) (*struct{}, error) {
	given := func(t resource.Tag) bool {
		return !resource.IsStackTag(t.Key) && slices.ContainsFunc(in.Tags, func(g api.Tag) bool {
			return *g.Key == t.Key && (g.Value == nil || *g.Value == t.Value)
		})
	}
	_, err := s.certificates().Edit(ctx, call, *in.CertificateArn, func(_ *records.Tx, c *certificate) error {
		c.Tags = slices.DeleteFunc(resource.ApplyStackTags(ctx, c.Tags), given)
		return nil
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
