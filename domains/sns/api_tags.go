package sns

import (
	"context"
	"net/http"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// tagError gives a missing topic the code that the operations on tags use.
func tagError(err error) error {
	if hasCode(err, codeNotFound) {
		return &aws.Error{Code: "ResourceNotFound", Status: http.StatusNotFound, Message: "Resource does not exist"}
	}
	return err
}

// TagResource adds or replaces tags of a topic.
func (s *Service) TagResource(
	ctx context.Context, call *aws.Call, in *api.TagResourceRequest,
) (*api.TagResourceResponse, error) {
	err := s.topics().ChangeTags(ctx, call, resource.Value(in.ResourceArn), resource.TagsFrom(in.Tags), nil)
	return &api.TagResourceResponse{}, tagError(err)
}

// UntagResource removes tags of a topic.
func (s *Service) UntagResource(
	ctx context.Context, call *aws.Call, in *api.UntagResourceRequest,
) (*api.UntagResourceResponse, error) {
	err := s.topics().ChangeTags(ctx, call, resource.Value(in.ResourceArn), nil, in.TagKeys)
	return &api.UntagResourceResponse{}, tagError(err)
}

// ListTagsForResource returns the tags of a topic.
func (s *Service) ListTagsForResource(
	ctx context.Context, call *aws.Call, in *api.ListTagsForResourceRequest,
) (*api.ListTagsForResourceResponse, error) {
	tags, err := s.topics().ListTags(ctx, call, resource.Value(in.ResourceArn))
	return &api.ListTagsForResourceResponse{Tags: resource.TagsAs[api.Tag](tags)}, tagError(err)
}
