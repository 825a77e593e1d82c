package core

import (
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

// Collect renders every record of one type.
func Collect[T, A any, P records.Pointer[T]](snapshot *records.Snapshot, make func(P) A) []A {
	out := []A{}
	for r := range records.Each[T, P](snapshot) {
		out = append(out, make(r))
	}
	return out
}
