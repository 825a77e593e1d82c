package logs

import (
	"cmp"
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/logs/extract"
	"github.com/mulgadc/spinifex/domains/logs/pattern"
	"github.com/mulgadc/spinifex/domains/logs/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func (s *Service) filterOperations() []aws.Operation {
	const reads, writes = false, true
	return []aws.Operation{
		operation(api.OpPutMetricFilter, writes, s.PutMetricFilter),
		operation(api.OpDescribeMetricFilters, reads, s.DescribeMetricFilters),
		operation(api.OpDeleteMetricFilter, writes, s.DeleteMetricFilter),
		operation(api.OpTestMetricFilter, reads, s.TestMetricFilter),
	}
}

// PutMetricFilter creates or replaces a metric filter. It applies to the events that arrive afterwards.
func (s *Service) PutMetricFilter(ctx context.Context, call *aws.Call, in *api.PutMetricFilterRequest) (*none, error) {
	if err := s.requireMonitoring(api.OpPutMetricFilter); err != nil {
		return nil, err
	}
	if resource.Value(in.FieldSelectionCriteria) != "" {
		return nil, invalid("fieldSelectionCriteria is not supported: a log group has events of only one account " +
			"and region.")
	}
	t := in.MetricTransformations[0]
	definition := extract.Definition{
		Pattern:      *in.FilterPattern,
		Namespace:    *t.MetricNamespace,
		Metric:       *t.MetricName,
		Value:        *t.MetricValue,
		Default:      t.DefaultValue,
		Dimensions:   t.Dimensions,
		Unit:         resource.Value(t.Unit),
		SystemFields: in.EmitSystemFieldDimensions,
	}
	if _, err := extract.Compile(definition, call.Account, call.Region); err != nil {
		return nil, invalid("Invalid metric filter: %s", err)
	}
	return &none{}, s.store.PutFilter(ctx, call.Account, &store.Filter{
		Definition:    definition,
		Name:          *in.FilterName,
		Group:         *in.LogGroupName,
		OnTransformed: resource.Value(in.ApplyOnTransformedLogs),
	})
}

// DeleteMetricFilter deletes a metric filter.
func (s *Service) DeleteMetricFilter(ctx context.Context, call *aws.Call,
	in *api.DeleteMetricFilterRequest) (*none, error) {
	return &none{}, s.store.RemoveFilter(ctx, call.Account, *in.LogGroupName, *in.FilterName)
}

// DescribeMetricFilters lists the filters of a group or of the account, by name.
func (s *Service) DescribeMetricFilters(ctx context.Context, call *aws.Call,
	in *api.DescribeMetricFiltersRequest) (*api.DescribeMetricFiltersResponse, error) {
	if (in.MetricName == nil) != (in.MetricNamespace == nil) {
		return nil, invalid("metricName and metricNamespace must be specified together.")
	}
	filters, err := newPager(s.host.Sealer, resource.PageRequest{
		Call: call, Operation: "logs DescribeMetricFilters", Token: in.NextToken, Code: invalidParameter,
		Size: int(cmp.Or(resource.Value(in.Limit), describePage)),
	}, func(f *store.Filter) string { return f.Name + "\x00" + f.Group })
	if err != nil {
		return nil, err
	}
	otherMetric := func(f *store.Filter) bool {
		return in.MetricName != nil && (f.Metric != *in.MetricName || f.Namespace != *in.MetricNamespace)
	}
	add := func(some []*store.Filter) { filters.add(slices.DeleteFunc(some, otherMetric)...) }
	if err := s.visitFilters(ctx, call, in, add); err != nil {
		return nil, err
	}
	page, next, err := filters.page()
	out := &api.DescribeMetricFiltersResponse{MetricFilters: []api.MetricFilter{}, NextToken: next}
	for _, f := range page {
		out.MetricFilters = append(out.MetricFilters, filterView(f))
	}
	return out, err
}

// visitFilters reads the filters of one group at a time. It applies the prefix only within a group, as AWS does.
func (s *Service) visitFilters(ctx context.Context, call *aws.Call,
	in *api.DescribeMetricFiltersRequest, visit func([]*store.Filter)) error {
	if in.LogGroupName != nil {
		g, err := s.store.Group(ctx, call.Account, *in.LogGroupName)
		if err != nil {
			return err
		}
		filters, err := s.store.Filters(ctx, g, resource.Value(in.FilterNamePrefix))
		visit(filters)
		return err
	}
	for g, err := range s.store.EachGroup(ctx, call.Account) {
		if err != nil {
			return err
		}
		filters, err := s.store.Filters(ctx, g, "")
		if err != nil {
			return err
		}
		visit(filters)
	}
	return nil
}

func filterView(f *store.Filter) api.MetricFilter {
	t := api.MetricTransformation{
		MetricNamespace: &f.Namespace,
		MetricName:      &f.Metric,
		MetricValue:     &f.Value,
		DefaultValue:    f.Default,
		Dimensions:      f.Dimensions,
	}
	if f.Unit != "" {
		t.Unit = &f.Unit
	}
	return api.MetricFilter{
		FilterName:                &f.Name,
		LogGroupName:              &f.Group,
		FilterPattern:             &f.Pattern,
		CreationTime:              &f.Created,
		ApplyOnTransformedLogs:    &f.OnTransformed,
		EmitSystemFieldDimensions: f.SystemFields,
		MetricTransformations:     []api.MetricTransformation{t},
	}
}

// TestMetricFilter applies a pattern to sample messages.
func (s *Service) TestMetricFilter(ctx context.Context, _ *aws.Call,
	in *api.TestMetricFilterRequest) (*api.TestMetricFilterResponse, error) {
	p, err := pattern.ParseContext(ctx, *in.FilterPattern)
	if err != nil {
		return nil, invalid("Invalid filter pattern: %s", err)
	}
	size := 0
	for _, text := range in.LogEventMessages {
		size += len(text)
	}
	if size > maxSampleBytes {
		return nil, invalid("logEventMessages can have at most %d bytes together.", maxSampleBytes)
	}
	out := &api.TestMetricFilterResponse{Matches: []api.MetricFilterMatchRecord{}}
	var message pattern.Message
	for i, text := range in.LogEventMessages {
		message.Reset(text)
		matched := message.Apply(p)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if matched {
			out.Matches = append(out.Matches, api.MetricFilterMatchRecord{
				EventNumber: new(int64(i + 1)), EventMessage: &text, ExtractedValues: message.Columns(),
			})
		}
	}
	return out, nil
}

// maxSampleBytes bounds the response of TestMetricFilter, which has an entry for every word.
const maxSampleBytes = 512 << 10
