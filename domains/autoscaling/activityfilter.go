package autoscaling

import (
	"strings"
	"time"

	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// activityFilter merges the IDs and filters of a request, so that their number does not multiply the cost of a listing.
// A nil field allows everything.
type activityFilter struct {
	ids, statuses    map[string]bool
	earliest, latest *time.Time
}

func newActivityFilter(in *api.DescribeScalingActivitiesType) (*activityFilter, error) {
	merged := &activityFilter{ids: narrow(nil, in.ActivityIds)}
	for _, f := range in.Filters {
		name := resource.Value(f.Name)
		if name == "Status" {
			merged.statuses = narrow(merged.statuses, f.Values)
			continue
		}
		lower := name == "StartTimeLowerBound"
		if !lower && name != "StartTimeUpperBound" {
			return nil, invalid("The filter '%s' is not valid. Use Status, StartTimeLowerBound or StartTimeUpperBound.",
				resource.Clip(name))
		}
		bound, err := time.Parse(time.RFC3339, strings.Join(f.Values, " "))
		switch {
		case err != nil:
			return nil, invalid("The filter %s needs one time in ISO 8601 format.", name)
		case lower && (merged.earliest == nil || bound.After(*merged.earliest)):
			merged.earliest = &bound
		case !lower && (merged.latest == nil || bound.Before(*merged.latest)):
			merged.latest = &bound
		}
	}
	return merged, nil
}

// narrow intersects a set with a list. A nil set and an empty list allow everything.
func narrow(allowed map[string]bool, values []string) map[string]bool {
	if len(values) == 0 {
		return allowed
	}
	both := map[string]bool{}
	for _, value := range values {
		both[value] = allowed == nil || allowed[value]
	}
	return both
}

func (f *activityFilter) matches(g *group, a *activity) bool {
	status, _ := progressOf(g, a)
	return (f.ids == nil || f.ids[a.ID]) &&
		(f.statuses == nil || f.statuses[status]) &&
		(f.earliest == nil || !a.Created.Before(*f.earliest)) &&
		(f.latest == nil || !a.Created.After(*f.latest))
}
