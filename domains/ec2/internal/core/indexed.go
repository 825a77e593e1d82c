package core

import (
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// indexedIDs returns the IDs of the records that the filters can match, or false if no index applies. Authorization
// looks resources up with these filters, so without the indexes each such call would read the whole account.
func indexedIDs(snapshot *records.Snapshot, kind string, filters []api.Filter) ([]string, bool) {
	switch kind {
	case ec2api.KindSecurityGroup:
		vpcs := exactValues(filters, "vpc-id")
		if len(vpcs) != 1 {
			return nil, false
		}
		var terms []records.Term
		for _, name := range exactValues(filters, "group-name") {
			terms = append(terms, ec2api.ByGroupName.Is(vpcs[0], strings.ToLower(name)))
		}
		return idsWith[ec2api.SecurityGroup](snapshot, terms)
	case ec2api.KindLaunchTemplate:
		return idsWith[ec2api.LaunchTemplate](snapshot, filterTerms(filters, "launch-template-name", ec2api.ByName))
	case ec2api.KindVolume:
		return idsWith[ec2api.Volume](snapshot, filterTerms(filters, "attachment.instance-id", ec2api.ByInstance))
	}
	return nil, false
}

func filterTerms(filters []api.Filter, name string, field records.Field) []records.Term {
	var terms []records.Term
	for _, value := range exactValues(filters, name) {
		terms = append(terms, field.Is(value))
	}
	return terms
}

func idsWith[T any, P records.IndexedPointer[T]](snapshot *records.Snapshot, terms []records.Term) ([]string, bool) {
	var ids []string
	for _, term := range terms {
		for r := range records.Where[T, P](snapshot, term) {
			_, id := any(r).(records.Record).Owner()
			ids = append(ids, id)
		}
	}
	return ids, len(terms) > 0
}
