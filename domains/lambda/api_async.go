package lambda

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func describeAsync(name lambdaapi.Name, c *asyncConfig) *api.FunctionEventInvokeConfig {
	return &api.FunctionEventInvokeConfig{
		FunctionArn:              new(name.ARN()),
		LastModified:             new(c.Modified),
		MaximumRetryAttempts:     c.MaxRetries,
		MaximumEventAgeInSeconds: c.MaxAgeSeconds,
		DestinationConfig: &api.DestinationConfig{
			OnSuccess: &api.OnSuccess{Destination: resource.Optional(c.OnSuccess)},
			OnFailure: &api.OnFailure{Destination: resource.Optional(c.OnFailure)},
		},
	}
}

func noAsyncConfig(name lambdaapi.Name) error {
	return notFound("The function %s doesn't have an EventInvokeConfig", name.ARN())
}

// checkDestinations checks the destinations of a request against the qualifier's execution role.
func (s *Service) checkDestinations(ctx context.Context, name lambdaapi.Name, in api.DestinationConfig) error {
	onSuccess := resource.Value(resource.Value(in.OnSuccess).Destination)
	onFailure := resource.Value(resource.Value(in.OnFailure).Destination)
	if onSuccess == "" && onFailure == "" {
		return nil
	}
	for _, own := range []string{name.ARN(), strings.TrimSuffix(name.ARN(), ":"+lambdaapi.Latest)} {
		if onSuccess == own || onFailure == own {
			return invalid("You can't specify the function as a destination for itself.")
		}
	}
	q, err := s.find(ctx, name)
	if err != nil {
		return err
	}
	may, err := s.assumeRole(ctx, &q.config.Spec)
	if err != nil {
		return err
	}
	if err := s.checkDestination(ctx, may, onSuccess, "sqs", "sns", "events", "lambda"); err != nil {
		return err
	}
	return s.checkDestination(ctx, may, onFailure, "sqs", "sns", "events", "lambda", "s3")
}

// putAsync replaces the settings of asynchronous invocations, or merges a request into the existing ones.
func (s *Service) putAsync(
	ctx context.Context, call *aws.Call, in *api.PutFunctionEventInvokeConfigRequest, merge bool,
) (*api.FunctionEventInvokeConfig, error) {
	name, err := latestByDefault(call, in)
	if err != nil {
		return nil, err
	}
	destinations := resource.Value(in.DestinationConfig)
	if err := s.checkDestinations(ctx, name, destinations); err != nil {
		return nil, err
	}
	var c *asyncConfig
	err = s.editSettings(ctx, name, func(_ qualified, edited *settings) error {
		c = &asyncConfig{}
		if merge && edited.Async == nil {
			return noAsyncConfig(name)
		}
		if merge {
			*c = *edited.Async
		}
		c.Modified = time.Now().UTC()
		c.MaxRetries = cmp.Or(in.MaximumRetryAttempts, c.MaxRetries)
		c.MaxAgeSeconds = cmp.Or(in.MaximumEventAgeInSeconds, c.MaxAgeSeconds)
		if destinations.OnSuccess != nil {
			c.OnSuccess = resource.Value(destinations.OnSuccess.Destination)
		}
		if destinations.OnFailure != nil {
			c.OnFailure = resource.Value(destinations.OnFailure.Destination)
		}
		edited.Async = c
		return nil
	})
	if err != nil {
		return nil, err
	}
	return describeAsync(name, c), nil
}

// PutFunctionEventInvokeConfig replaces the settings of a qualifier's asynchronous invocations.
func (s *Service) PutFunctionEventInvokeConfig(
	ctx context.Context, call *aws.Call, in *api.PutFunctionEventInvokeConfigRequest,
) (*api.FunctionEventInvokeConfig, error) {
	return s.putAsync(ctx, call, in, false)
}

// UpdateFunctionEventInvokeConfig changes the settings that the request has.
func (s *Service) UpdateFunctionEventInvokeConfig(
	ctx context.Context, call *aws.Call, in *api.UpdateFunctionEventInvokeConfigRequest,
) (*api.FunctionEventInvokeConfig, error) {
	return s.putAsync(ctx, call, (*api.PutFunctionEventInvokeConfigRequest)(in), true)
}

// GetFunctionEventInvokeConfig returns the settings of a qualifier's asynchronous invocations.
func (s *Service) GetFunctionEventInvokeConfig(
	ctx context.Context, call *aws.Call, in *api.GetFunctionEventInvokeConfigRequest,
) (*api.FunctionEventInvokeConfig, error) {
	name, err := latestByDefault(call, in)
	if err != nil {
		return nil, err
	}
	q, err := s.find(ctx, name)
	if err != nil {
		return nil, err
	}
	c := q.settings(name.Qualifier).Async
	if c == nil {
		return nil, noAsyncConfig(name)
	}
	return describeAsync(name, c), nil
}

// DeleteFunctionEventInvokeConfig restores the default settings.
func (s *Service) DeleteFunctionEventInvokeConfig(
	ctx context.Context, call *aws.Call, in *api.DeleteFunctionEventInvokeConfigRequest,
) (*none, error) {
	name, err := latestByDefault(call, in)
	if err != nil {
		return nil, err
	}
	return &none{}, s.editSettings(ctx, name, func(_ qualified, edited *settings) error {
		if edited.Async == nil {
			return noAsyncConfig(name)
		}
		edited.Async = nil
		return nil
	})
}

// ListFunctionEventInvokeConfigs lists the settings of all of a function's qualifiers.
func (s *Service) ListFunctionEventInvokeConfigs(
	ctx context.Context, call *aws.Call, in *api.ListFunctionEventInvokeConfigsRequest,
) (*api.ListFunctionEventInvokeConfigsResponse, error) {
	q, err := s.getFunction(ctx, call, in)
	if err != nil {
		return nil, err
	}
	request := pageRequest(call, api.OpListFunctionEventInvokeConfigs, q.name, in.Marker, in.MaxItems)
	page, next, err := s.pageOfSettings(q, request, func(stored *settings) bool { return stored.Async != nil })
	items := []api.FunctionEventInvokeConfig{}
	for _, stored := range page {
		items = append(items, *describeAsync(s.nameOf(&stored.part), stored.Async))
	}
	return &api.ListFunctionEventInvokeConfigsResponse{FunctionEventInvokeConfigs: items, NextMarker: next}, err
}
