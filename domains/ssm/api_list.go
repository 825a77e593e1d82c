package ssm

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

var pathPattern = regexp.MustCompile(`^(/[\w.-]+)*/?$`)

func pageRequest(call *aws.Call, operation string, size *int32, usual int32, token *string, filters any) resource.PageRequest {
	return resource.PageRequest{
		Call: call, Operation: signingName + " " + operation, Filters: filters, Token: token,
		Size: int(cmp.Or(resource.Value(size), usual)), Code: api.CodeInvalidNextToken,
	}
}

// match is the version of a parameter that a listing shows.
type match struct {
	p *parameter
	v *version
}

// attribute returns what a filter of that key compares.
func (m match) attribute(key string) []string {
	switch key {
	case "Name":
		return []string{m.p.Name, pathOf(m.p.Name), pathOf(m.p.Name)[1:]}
	case "Path":
		return []string{pathOf(m.p.Name)}
	case "Type":
		return []string{m.v.Type}
	case "KeyId":
		return []string{resource.Value(m.v.key())}
	case "Tier":
		return []string{m.v.Tier}
	case "DataType":
		return []string{m.v.dataType()}
	case "Label":
		return m.v.Labels
	}
	key = strings.TrimPrefix(key, "tag:")
	for _, tag := range m.p.Tags {
		if tag.Key == key {
			return []string{tag.Value}
		}
	}
	return nil
}

// compile makes the test of a filter.
func compile(f api.ParameterStringFilter) (func(match) bool, error) {
	var compare func(have, want string) bool
	key, option := *f.Key, resource.Value(f.Option)
	switch {
	case len(f.Values) == 0 && !strings.HasPrefix(key, "tag:"):
		return nil, aws.Errorf(api.CodeInvalidFilterValue, "The filter %s needs at least one value.", key)
	case key == "Path" && slices.Contains([]string{"", "OneLevel", "Recursive"}, option):
		compare = func(have, want string) bool {
			rest, below := strings.CutPrefix(have, strings.TrimSuffix(want, "/"))
			return below && strings.HasPrefix(rest, "/") && (option == "Recursive" || !strings.Contains(rest[1:], "/"))
		}
	case key != "Path" && (option == "" || option == "Equals"):
		compare = func(have, want string) bool { return have == want }
	case key != "Path" && option == "BeginsWith":
		compare = strings.HasPrefix
	case key == "Name" && option == "Contains":
		compare = strings.Contains
	default:
		return nil, aws.Errorf(api.CodeInvalidFilterOption, "The following filter option is not valid: %s. Path takes Recursive "+
			"and OneLevel, other keys Equals and BeginsWith, Name also Contains.", option)
	}
	return func(m match) bool {
		return slices.ContainsFunc(m.attribute(key), func(have string) bool {
			return len(f.Values) == 0 || slices.ContainsFunc(f.Values, func(want string) bool { return compare(have, want) })
		})
	}, nil
}

// candidates returns the account's parameters, and the public ones if a filter names their hierarchy.
func (s *Service) candidates(
	ctx context.Context, account string, filters []api.ParameterStringFilter,
) ([]*parameter, error) {
	snapshot, err := s.snapshot(ctx, account)
	if err != nil {
		return nil, err
	}
	own := slices.Collect(records.Each[parameter](snapshot))
	for _, f := range filters {
		if (*f.Key == "Path" || *f.Key == "Name") && slices.ContainsFunc(f.Values, isPublic) {
			return append(own, s.publicParameters()...), nil
		}
	}
	return own, nil
}

// search returns a page of the parameters that pass all filters: their latest versions, or those that a label selects.
func (s *Service) search(ctx context.Context, q resource.PageRequest, filters []api.ParameterStringFilter) ([]match, *string, error) {
	const maxFilters = 50
	if len(filters) > maxFilters {
		return nil, nil, invalid("A request can have at most %d filters.", maxFilters)
	}
	var tests []func(match) bool
	byLabel := false
	for _, f := range filters {
		test, err := compile(f)
		if err != nil {
			return nil, nil, err
		}
		tests, byLabel = append(tests, test), byLabel || *f.Key == "Label"
	}
	candidates, err := s.candidates(ctx, q.Call.Account, filters)
	if err != nil {
		return nil, nil, err
	}
	var all []match
	for _, p := range candidates {
		if err := ctx.Err(); err != nil { // each version may be compared with thousands of values
			return nil, nil, err
		}
		for i := range slices.Backward(p.History) {
			m := match{p, &p.History[i]}
			if byLabel && len(m.v.Labels) == 0 {
				continue
			}
			passes := !slices.ContainsFunc(tests, func(test func(match) bool) bool { return !test(m) })
			if passes {
				all = append(all, m)
			}
			if passes || !byLabel {
				break
			}
		}
	}
	return resource.Page(s.host.Sealer, q, all, func(m match) string { return m.p.Name })
}

// GetParametersByPath answers the parameters below a path.
func (s *Service) GetParametersByPath(ctx context.Context, call *aws.Call,
	in *api.GetParametersByPathRequest) (*api.GetParametersByPathResult, error) {
	if !pathPattern.MatchString(*in.Path) {
		return nil, invalid(`The path must begin with a forward slash "/", and use only letters, numbers and the symbols .-_`)
	}
	filters := []api.ParameterStringFilter{{Key: new("Path"), Values: []string{*in.Path}}}
	if resource.Value(in.Recursive) {
		filters[0].Option = new("Recursive")
	}
	for _, f := range in.ParameterFilters {
		if !slices.Contains([]string{"Type", "KeyId", "Label"}, *f.Key) {
			return nil, aws.Errorf(api.CodeInvalidFilterKey,
				"The following filter key is not valid: %s. Valid filter keys include: [Type, KeyId, Label].", *f.Key)
		}
		filters = append(filters, f)
	}
	page, next, err := s.search(ctx, pageRequest(call, api.OpGetParametersByPath, in.MaxResults, 10, in.NextToken, filters), filters)
	out := &api.GetParametersByPathResult{Parameters: []api.Parameter{}, NextToken: next}
	for _, m := range page {
		shown, err := s.view(ctx, call, m.p, m.v, in.WithDecryption)
		if err != nil {
			return nil, err
		}
		out.Parameters = append(out.Parameters, *shown)
	}
	return out, err
}

// DescribeParameters lists parameters without their values.
func (s *Service) DescribeParameters(ctx context.Context, call *aws.Call, in *api.DescribeParametersRequest) (*api.DescribeParametersResult, error) {
	out, filters := &api.DescribeParametersResult{Parameters: []api.ParameterMetadata{}}, in.ParameterFilters
	switch {
	case len(filters) > 0 && len(in.Filters) > 0:
		return nil, invalid("You can use either Filters or ParameterFilters in a single request.")
	case resource.Value(in.Shared): // no account can share any
		return out, nil
	}
	for _, f := range in.Filters {
		filter := api.ParameterStringFilter{Key: f.Key, Values: f.Values}
		if *f.Key == api.ParametersFilterKeyName {
			filter.Option = new("BeginsWith")
		}
		filters = append(filters, filter)
	}
	page, next, err := s.search(ctx, pageRequest(call, api.OpDescribeParameters, in.MaxResults, 50, in.NextToken, filters), filters)
	for _, m := range page {
		v := m.v
		out.Parameters = append(out.Parameters, api.ParameterMetadata{
			ARN: new(s.arn(m.p)), Name: &m.p.Name, Type: &v.Type, Tier: &v.Tier, Version: &v.Number,
			DataType: new(v.dataType()), KeyId: v.key(),
			Description: resource.Optional(v.Description), AllowedPattern: resource.Optional(v.Pattern),
			LastModifiedDate: &v.Modified, LastModifiedUser: &v.By,
		})
	}
	out.NextToken = next
	return out, err
}
