package logs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/logs/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	eventsapi "github.com/mulgadc/spinifex/foundation/aws/api/events"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// sourceOperations serve the delivery sources of event buses, which Terraform modules create for every bus. A source
// alone sends no logs, on AWS too, and the operations that connect it to a destination are not served.
func (s *Service) sourceOperations() []aws.Operation {
	const reads, writes = false, true
	ops := []aws.Operation{
		aws.NewOperation(signingName, api.OpPutDeliverySource, writes, nil, s.PutDeliverySource),
		aws.NewOperation(signingName, api.OpGetDeliverySource, reads, nil, s.GetDeliverySource),
		aws.NewOperation(signingName, api.OpDeleteDeliverySource, writes, nil, s.DeleteDeliverySource),
	}
	for i := range ops {
		ops[i].Resources = func(call *aws.Call, in any) []string {
			return []string{sourceARN(call, resource.Member(in, "Name"))}
		}
		ops[i].Prepare = sourceTags
	}
	ops[0] = aws.WithPlan(ops[0], planSource)
	list := aws.NewOperation(signingName, api.OpDescribeDeliverySources, reads, nil, s.DescribeDeliverySources)
	return append(ops, list)
}

func sourceARN(call *aws.Call, name string) string {
	return call.ARN(signingName, "delivery-source:"+name)
}

// sourceInARN returns the name of the caller's delivery source that has an ARN.
func sourceInARN(call *aws.Call, arn string) (name string, isSource bool) {
	return strings.CutPrefix(arn, sourceARN(call, ""))
}

func planSource(p *aws.Plan, in *api.PutDeliverySourceRequest) error {
	p.Targets[0].Keys = aws.Keys{"logs:LogGeneratingResourceArns": {*in.ResourceArn}}
	p.Need("events:AllowVendedLogDeliveryForResource", *in.ResourceArn, nil)
	if len(in.Tags) > 0 {
		p.Need("logs:TagResource", sourceARN(p.Call, *in.Name), nil)
	}
	return nil
}

// withSourceTags is for an operation on tags, which names a group or a source. The gateway finds only a group's tags.
func withSourceTags(op aws.Operation) aws.Operation {
	op.Prepare = sourceTags
	return op
}

// sourceTags gives policies the tags of the source that an input names.
func sourceTags(call *aws.Call, in any, lookup aws.Lookup) (aws.Implied, error) {
	name, isSource := sourceInARN(call, resource.Member(in, "ResourceArn"))
	if !isSource {
		name = resource.Member(in, "Name")
	}
	if name == "" {
		return aws.Implied{}, nil
	}
	out, err := lookup(signingName, api.OpGetDeliverySource, &api.GetDeliverySourceRequest{Name: &name})
	if refusal, ok := errors.AsType[*aws.Error](err); ok && refusal.Code == notFound {
		return aws.Implied{}, nil
	}
	if err != nil {
		return aws.Implied{}, err
	}
	keys := map[string][]string{}
	for key, value := range out.(*api.GetDeliverySourceResponse).DeliverySource.Tags {
		key = "aws:ResourceTag/" + strings.ToLower(key)
		keys[key] = append(keys[key], value)
	}
	return aws.Implied{Conditions: map[string]map[string][]string{sourceARN(call, name): keys}}, nil
}

func sourceError(err error) error {
	switch {
	case errors.Is(err, store.ErrNoSource):
		return aws.Errorf(notFound, "The specified delivery source does not exist.")
	case errors.Is(err, store.ErrTooManySources):
		return aws.Errorf("ServiceQuotaExceededException", "An account can have %d delivery sources.", store.MaxSources)
	}
	return answer(err)
}

func sourceView(call *aws.Call, source *store.Source) *api.DeliverySource {
	view := &api.DeliverySource{
		Name:         &source.Name,
		Arn:          new(sourceARN(call, source.Name)),
		ResourceArns: []string{source.ResourceARN},
		Service:      new(eventsapi.Service),
		LogType:      &source.LogType,
	}
	if len(source.Tags) > 0 {
		view.Tags = resource.TagMap(source.Tags)
	}
	return view
}

func (s *Service) checkSource(ctx context.Context, call *aws.Call, in *api.PutDeliverySourceRequest) error {
	const code = "ValidationException"
	switch {
	case !s.host.FormatEnabled(formats.EventBridge):
		return aws.Errorf(code, formats.NotEnabled, "Delivery sources")
	case !strings.HasPrefix(*in.ResourceArn, call.ARN(eventsapi.Service, "event-bus/")):
		return aws.Errorf(code, "Only an event bus of this account is supported as a delivery source.")
	case !slices.Contains([]string{"ERROR_LOGS", "INFO_LOGS", "TRACE_LOGS"}, *in.LogType):
		return aws.Errorf(code, "The logType of an event bus must be ERROR_LOGS, INFO_LOGS or TRACE_LOGS.")
	}
	client := s.host.Client(aws.Identity{Service: "logs.amazonaws.com", Account: call.Account})
	describe := &eventsapi.DescribeEventBusRequest{Name: in.ResourceArn}
	_, err := client.Call(ctx, eventsapi.Service, eventsapi.OpDescribeEventBus, describe)
	return err
}

// PutDeliverySource creates a source, or changes its log type and adds tags.
func (s *Service) PutDeliverySource(
	ctx context.Context, call *aws.Call, in *api.PutDeliverySourceRequest,
) (*api.PutDeliverySourceResponse, error) {
	if err := s.checkSource(ctx, call, in); err != nil {
		return nil, err
	}
	out := &api.PutDeliverySourceResponse{}
	err := s.store.EditSource(ctx, call.Account, *in.Name, true, func(source *store.Source) (err error) {
		if source.ResourceARN != "" && source.ResourceARN != *in.ResourceArn {
			return aws.Errorf("ConflictException", "The delivery source already exists for another resource.")
		}
		source.ResourceARN = *in.ResourceArn
		source.LogType = *in.LogType
		source.Tags, err = tagRules().Add(source.Tags, resource.TagList(in.Tags))
		out.DeliverySource = sourceView(call, source)
		return err
	})
	return out, sourceError(err)
}

// GetDeliverySource returns a source.
func (s *Service) GetDeliverySource(
	ctx context.Context, call *aws.Call, in *api.GetDeliverySourceRequest,
) (*api.GetDeliverySourceResponse, error) {
	source, err := s.store.Source(ctx, call.Account, *in.Name)
	if err != nil {
		return nil, sourceError(err)
	}
	return &api.GetDeliverySourceResponse{DeliverySource: sourceView(call, source)}, nil
}

// DeleteDeliverySource deletes a source.
func (s *Service) DeleteDeliverySource(
	ctx context.Context, call *aws.Call, in *api.DeleteDeliverySourceRequest,
) (*none, error) {
	return &none{}, sourceError(s.store.RemoveSource(ctx, call.Account, *in.Name))
}

// DescribeDeliverySources lists the account's sources.
func (s *Service) DescribeDeliverySources(
	ctx context.Context, call *aws.Call, in *api.DescribeDeliverySourcesRequest,
) (*api.DescribeDeliverySourcesResponse, error) {
	sources, err := s.store.Sources(ctx, call.Account)
	if err != nil {
		return nil, sourceError(err)
	}
	request := resource.PageRequest{
		Call:      call,
		Operation: "logs DescribeDeliverySources",
		Token:     in.NextToken,
		Code:      "ValidationException",
		Size:      int(cmp.Or(resource.Value(in.Limit), describePage)),
	}
	page, next, err := resource.Page(s.host.Sealer, request, sources, func(s *store.Source) string { return s.Name })
	out := &api.DescribeDeliverySourcesResponse{DeliverySources: []api.DeliverySource{}, NextToken: next}
	for _, source := range page {
		out.DeliverySources = append(out.DeliverySources, *sourceView(call, source))
	}
	return out, err
}

func (s *Service) retagSource(ctx context.Context, account, name string, add map[string]string, remove []string) error {
	return sourceError(s.store.EditSource(ctx, account, name, false, func(source *store.Source) (err error) {
		source.Tags, err = tagRules().Change(source.Tags, resource.TagList(add), remove)
		return err
	}))
}

func (s *Service) listSourceTags(ctx context.Context, account, name string) (*api.ListTagsForResourceResponse, error) {
	source, err := s.store.Source(ctx, account, name)
	if err != nil {
		return nil, sourceError(err)
	}
	return &api.ListTagsForResourceResponse{Tags: resource.TagMap(source.Tags)}, nil
}

func (s *Service) removeSources(ctx context.Context, account string) error {
	sources, err := s.store.Sources(ctx, account)
	for _, source := range sources {
		if err := s.store.RemoveSource(ctx, account, source.Name); err != nil && !errors.Is(err, store.ErrNoSource) {
			return err
		}
	}
	return err
}
