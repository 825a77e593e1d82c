package core

import (
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// mostItems bounds a page.
	mostItems = 1000
	// mostFilterValues is AWS's bound of the values of all filters of a call.
	mostFilterValues = 200
)

// Query is what all operations that describe have in common.
type Query struct {
	IDs        []string
	Filters    []api.Filter
	MaxResults *int32
	NextToken  *string
}

// checkPageSize wants the size of a page as AWS does, whose model says it of some operations only. Of VPC endpoints it
// answers the largest page to whoever asks for more.
func checkPageSize(operation string, n int32) error {
	least := int32(1)
	if operation == api.OpDescribeTags {
		least = 5
	}
	if n < least {
		return aws.Errorf("InvalidParameterValue",
			"Value ( %d ) for parameter maxResults is invalid. Expecting a value of %d or more.", n, least)
	}
	if n > mostItems && operation != api.OpDescribeVpcEndpoints && operation != api.OpDescribeVpcEndpointServices {
		return aws.Errorf("InvalidParameterValue",
			"Value ( %d ) for parameter maxResults is invalid. Expecting a value of %d or less.", n, mostItems)
	}
	return nil
}

// List returns the page of all that a request asks for.
func List[A any](sealer resource.Sealer, call *aws.Call, l resource.Listing[A], r Query, all []A) ([]A, *string, error) {
	l.Operation, l.Invalid, l.Size, l.MaxFilterValues = "ec2 "+l.Operation, "InvalidParameterValue", mostItems,
		mostFilterValues
	q := resource.Query{Call: call, IDs: r.IDs, Max: r.MaxResults, Token: r.NextToken}
	if r.MaxResults != nil {
		q.Max = new(min(*r.MaxResults, mostItems))
	}
	for _, f := range r.Filters {
		q.Filters = append(q.Filters, resource.Filter{Name: resource.Value(f.Name), Values: f.Values})
	}
	return resource.List(sealer, l, q, all)
}

// Collect makes something of every record of a type.
func Collect[T, A any, P records.Pointer[T]](snapshot *records.Snapshot, make func(P) A) []A {
	out := []A{}
	for r := range records.Each[T, P](snapshot) {
		out = append(out, make(r))
	}
	return out
}
