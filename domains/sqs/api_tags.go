package sqs

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// TagQueue adds or replaces tags.
func (s *Service) TagQueue(ctx context.Context, call *aws.Call, in *api.TagQueueRequest) (*struct{}, error) {
	if len(in.Tags) == 0 {
		return nil, missingParameter("Tags")
	}
	return &struct{}{}, s.queues().ChangeTags(ctx, call, *in.QueueUrl, resource.TagList(in.Tags), nil)
}

// UntagQueue removes tags.
func (s *Service) UntagQueue(ctx context.Context, call *aws.Call, in *api.UntagQueueRequest) (*struct{}, error) {
	if len(in.TagKeys) == 0 {
		return nil, missingParameter("TagKeys")
	}
	return &struct{}{}, s.queues().ChangeTags(ctx, call, *in.QueueUrl, nil, in.TagKeys)
}

// ListQueueTags returns a queue's tags. As in AWS, the member is absent if there are none.
func (s *Service) ListQueueTags(
	ctx context.Context, call *aws.Call, in *api.ListQueueTagsRequest,
) (*api.ListQueueTagsResult, error) {
	tags, err := s.queues().ListTags(ctx, call, *in.QueueUrl)
	if len(tags) == 0 {
		return &api.ListQueueTagsResult{}, err
	}
	return &api.ListQueueTagsResult{Tags: resource.TagMap(tags)}, nil
}
