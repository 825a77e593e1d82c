package core

import (
	"iter"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// maxPageSize is the maximum number of items in a page.
	maxPageSize = 1000
	// maxFilterValues is AWS's limit on the values of all filters in one call.
	maxFilterValues = 200
)

// Query holds the parameters that Describe operations have in common.
type Query struct {
	IDs        []string
	Filters    []api.Filter
	MaxResults *int32
	NextToken  *string
}

// checkPageSize validates MaxResults as AWS does; its model has the bounds for only some operations. For VPC endpoints,
// AWS returns a full page instead of rejecting a larger value.
func checkPageSize(operation string, n int32) error {
	minimum := int32(1)
	if operation == api.OpDescribeTags {
		minimum = 5
	}
	if n < minimum {
		return aws.Errorf("InvalidParameterValue",
			"Value ( %d ) for parameter maxResults is invalid. Expecting a value of %d or more.", n, minimum)
	}
	if n > maxPageSize && operation != api.OpDescribeVpcEndpoints && operation != api.OpDescribeVpcEndpointServices {
		return aws.Errorf("InvalidParameterValue",
			"Value ( %d ) for parameter maxResults is invalid. Expecting a value of %d or less.", n, maxPageSize)
	}
	return nil
}

// List filters all and returns the requested page and the token of the next one.
func List[A any](sealer resource.Sealer, call *aws.Call, l resource.Listing[A], r Query,
	all []A) ([]A, *string, error) {
	l.Operation = "ec2 " + l.Operation
	l.Invalid = "InvalidParameterValue"
	l.Size = maxPageSize
	l.MaxFilterValues = maxFilterValues
	q := resource.Query{Call: call, IDs: r.IDs, Max: r.MaxResults, Token: r.NextToken}
	if r.MaxResults != nil {
		q.Max = new(min(*r.MaxResults, maxPageSize))
	}
	for _, f := range r.Filters {
		q.Filters = append(q.Filters, resource.Filter{Name: resource.Value(f.Name), Values: f.Values})
	}
	return resource.List(sealer, l, q, all)
}

// Collect renders the records of one type that a query can match.
func Collect[T, A any, P records.Pointer[T]](snapshot *records.Snapshot, q Query, render func(P) A) []A {
	out := []A{}
	for r := range Candidates[T, P](snapshot, q) {
		out = append(out, render(r))
	}
	return out
}

// Candidates yields the records of one type that a query can match. If it has IDs or an indexed filter, no other
// record is read. List must still be applied to the result.
func Candidates[T any, P records.Pointer[T]](snapshot *records.Snapshot, q Query) iter.Seq[P] {
	ids := q.IDs
	if len(ids) == 0 {
		ids = exactValues(q.Filters, idFilter(P(nil).Kind()))
	}
	if len(ids) == 0 {
		var indexed bool
		if ids, indexed = indexedIDs(snapshot, P(nil).Kind(), q.Filters); !indexed {
			return records.Each[T, P](snapshot)
		}
	}
	return func(yield func(P) bool) {
		for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
			if r := records.Find[T, P](snapshot, id); r != nil && !yield(r) {
				return
			}
		}
	}
}

// exactValues returns the values of a filter that has no wildcards, or nil if there is none with that name.
func exactValues(filters []api.Filter, name string) []string {
	isPattern := func(value string) bool { return strings.ContainsAny(value, `*?\`) }
	for _, f := range filters {
		if resource.Value(f.Name) == name && !slices.ContainsFunc(f.Values, isPattern) {
			return f.Values
		}
	}
	return nil
}

// idFilter returns the name of the filter on the IDs of a kind of record.
func idFilter(kind string) string {
	switch kind {
	case ec2api.KindSecurityGroup, ec2api.KindPlacementGroup:
		return "group-id"
	case ec2api.KindElasticIP:
		return "allocation-id"
	case ec2api.KindNATGateway:
		return "nat-gateway-id"
	case ec2api.KindFlowLog:
		return "flow-log-id"
	}
	return Kinds().OfRecord(kind).Type + "-id"
}
