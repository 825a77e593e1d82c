package autoscaling

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestDescribeScalingActivities_MergesFilters(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s, key := storedGroup(t, Deps{})
		at := func(n int) time.Time { return time.Unix(int64(n), 0).UTC() }
		require.NoError(t, s.transact(t.Context(), key.account, func(tx *records.Tx, _ *records.Snapshot) error {
			for n := range 60 {
				head := resource.Head{Account: key.account, ID: fmt.Sprint(n), Created: at(n)}
				tx.Put(&activity{Head: head, Group: key.id, Ended: at(n), Status: []string{"Failed", "Cancelled"}[n%2]})
			}
			return nil
		}))
		list := func(ids []string, filters ...api.Filter) (found []string) {
			in := &api.DescribeScalingActivitiesType{ActivityIds: ids, Filters: filters}
			out, err := s.DescribeScalingActivities(t.Context(), &aws.Call{Account: key.account}, in)
			require.NoError(t, err)
			for _, a := range out.Activities {
				found = append(found, *a.ActivityId)
			}
			return found
		}
		status := func(values ...string) api.Filter { return api.Filter{Name: new("Status"), Values: values} }
		bound := func(side string, n int) api.Filter {
			return api.Filter{Name: new("StartTime" + side + "Bound"), Values: []string{at(n).Format(time.RFC3339)}}
		}
		require.Equal(t, []string{"7", "3"}, list([]string{"3", "7", "missing"}))
		require.Empty(t, list(nil, status("Failed"), status("Cancelled")))
		require.Equal(t, []string{"8", "6", "4"}, list(nil, status("Failed"), status(), status("Failed", "Cancelled"),
			bound("Lower", 0), bound("Lower", 4), bound("Lower", 2),
			bound("Upper", 20), bound("Upper", 8), bound("Upper", 10)))

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		require.Len(t, list(nil, slices.Repeat([]api.Filter{status()}, 9000)...), 60)
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(20<<20), "no filter copies the activities")
	})
}
