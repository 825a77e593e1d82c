package alarms

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestManyAlarms makes 5,000 alarms of one account change their state in the same period. All must do so before the
// next evaluation, and another account's alarm must not wait for them.
func TestManyAlarms(t *testing.T) {
	testkit.RequireFull(t)
	const total = 5000
	n := cloud.Start(t, cloud.Options{Binary: binary})
	large := sdk.New(n.Session())
	small := sdk.New(n.As(t, n.CreateAccount("small")).Session())
	var names []string
	for i := range total {
		names = append(names, fmt.Sprint("alarm-", i))
	}
	began := time.Now()
	var creating sync.WaitGroup
	for some := range slices.Chunk(names, total/8) {
		creating.Go(func() {
			for _, name := range some {
				assert.NoError(t, errOf(large.PutMetricAlarm(metricAlarm(name))))
			}
		})
	}
	creating.Wait()
	must(small.PutMetricAlarm(metricAlarm(names[0])))(t)
	t.Logf("creating the alarms took %v", time.Since(began).Round(time.Second))

	end := time.Now().Add(10 * time.Second).Truncate(time.Minute).Add(time.Minute)
	breach(t, large, names, end.Add(-time.Second))
	breach(t, small, names[:1], end.Add(-time.Second))
	due := end.Add(10 * time.Second)
	<-time.After(time.Until(due))
	smallDelay := lastTransition(t, small).Sub(due)
	largeDelay := lastTransition(t, large).Sub(due)
	t.Logf("the last of %d alarms changed %v after it was due, and the other account's after %v",
		total, largeDelay, smallDelay)
	assert.Less(t, largeDelay, time.Minute)
	assert.Less(t, smallDelay, 5*time.Second)
}

func breach(t *testing.T, client *sdk.CloudWatch, metrics []string, at time.Time) {
	for some := range slices.Chunk(metrics, 1000) {
		in := &sdk.PutMetricDataInput{Namespace: new("App")}
		for _, name := range some {
			in.MetricData = append(in.MetricData, &sdk.MetricDatum{MetricName: &name, Value: new(9.0), Timestamp: &at})
		}
		must(client.PutMetricData(in))(t)
	}
}

// lastTransition waits until all alarms have left their first state.
func lastTransition(t *testing.T, client *sdk.CloudWatch) (last time.Time) {
	testkit.Eventually(t, patience, func() (bool, string) {
		in := &sdk.DescribeAlarmsInput{StateValue: new("INSUFFICIENT_DATA"), MaxRecords: new(int64(1))}
		return len(must(client.DescribeAlarms(in))(t).MetricAlarms) == 0, "some alarms have not changed"
	})
	require.NoError(t, client.DescribeAlarmsPages(&sdk.DescribeAlarmsInput{},
		func(page *sdk.DescribeAlarmsOutput, _ bool) bool {
			for _, a := range page.MetricAlarms {
				if a.StateUpdatedTimestamp.After(last) {
					last = *a.StateUpdatedTimestamp
				}
			}
			return true
		}))
	return last
}
