package tagging

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/resourcegroupstaggingapi"
)

// TagResources adds tags to resources. What one of them has against it keeps no other from it.
func (s *Service) TagResources(ctx context.Context, call *aws.Call, in *api.TagResourcesInput) (*api.TagResourcesOutput, error) {
	failed, err := s.change(ctx, call, in.ResourceARNList, in.Tags, nil)
	return &api.TagResourcesOutput{FailedResourcesMap: failed}, err
}

// UntagResources takes tags from resources.
func (s *Service) UntagResources(ctx context.Context, call *aws.Call, in *api.UntagResourcesInput) (*api.UntagResourcesOutput, error) {
	failed, err := s.change(ctx, call, in.ResourceARNList, nil, in.TagKeys)
	return &api.UntagResourcesOutput{FailedResourcesMap: failed}, err
}

// change changes the tags of resources one after the other, and answers what went wrong by ARN.
func (s *Service) change(ctx context.Context, call *aws.Call, arns []string, add map[string]string, remove []string) (map[string]api.FailureInfo, error) {
	failed := map[string]api.FailureInfo{}
	for _, arn := range arns {
		if _, err := aws.ParseARN(arn); err != nil {
			return nil, invalid("%s is not a valid ARN", arn)
		}
	}
	for _, arn := range arns {
		k, ok := kindOf(s.deps.Kinds, arn)
		if !ok {
			failed[arn] = failure(invalid("The resource type of %s does not support tagging in this cloud", arn))
			continue
		}
		if err := k.Change(ctx, call, arn, add, remove); err != nil {
			failed[arn] = failure(err)
		}
	}
	return failed, nil
}

// failure is an error as the API has it for one resource: the service's own code stands in the message.
func failure(err error) api.FailureInfo {
	e, ok := errors.AsType[*aws.Error](err)
	if !ok || e.Status >= http.StatusInternalServerError {
		return api.FailureInfo{
			StatusCode: new(int32(http.StatusInternalServerError)), ErrorCode: new(api.ErrorCodeInternalServiceException),
			ErrorMessage: new("The tags could not be changed; try again."),
		}
	}
	message := e.Message
	if e.Code != api.CodeInvalidParameterException {
		message = fmt.Sprintf("%s: %s", e.Code, e.Message)
	}
	return api.FailureInfo{StatusCode: new(int32(http.StatusBadRequest)), ErrorCode: new(api.ErrorCodeInvalidParameterException), ErrorMessage: &message}
}
