package cloudwatch

import (
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
)

const (
	// memoryMinutes of points fill the head to the size at which it is folded, which is twice its usual size.
	memoryMinutes = 75
	dataPerPut    = 1000
	queriesPerGet = 500
)

func apiMetric(n int) *cloudwatch.Metric {
	g := gauge(n)
	metric := &cloudwatch.Metric{Namespace: &g.Namespace, MetricName: &g.Name}
	for name, value := range g.Dimensions {
		metric.Dimensions = append(metric.Dimensions, &cloudwatch.Dimension{Name: &name, Value: &value})
	}
	return metric
}

// BenchmarkMemory measures a whole node while every series is written and read through the API.
func BenchmarkMemory(b *testing.B) {
	node := cloud.StartCurrent(b, cloud.Options{})
	client := cloudwatch.New(node.Session())
	before := node.Usage().PeakMemory >> 20
	start := time.Now().Truncate(time.Minute).Add(-memoryMinutes * time.Minute)
	for minute := range memoryMinutes {
		for first := 0; first < activeSeries; first += dataPerPut {
			input := &cloudwatch.PutMetricDataInput{Namespace: apiMetric(0).Namespace}
			for n := first; n < first+dataPerPut; n++ {
				metric := apiMetric(n)
				input.MetricData = append(input.MetricData, &cloudwatch.MetricDatum{
					MetricName: metric.MetricName,
					Dimensions: metric.Dimensions,
					Timestamp:  aws.Time(start.Add(time.Duration(minute) * time.Minute)),
					Unit:       aws.String("Percent"),
					Value:      aws.Float64(percentage()),
				})
			}
			_, err := client.PutMetricData(input)
			require.NoError(b, err)
		}
	}
	readAll(b, client, start)
	peak := node.Usage().PeakMemory >> 20
	page := report.Report{
		Name: "CloudWatch memory",
		Setup: []string{
			fmt.Sprintf("%d minutes of %d series, sent to a one-node cloud as fast as it takes them, and then read",
				memoryMinutes, activeSeries),
			"memory is the peak resident size of the node's process",
		},
		Columns: []string{"node without metrics, MiB", "node with the series, MiB"},
		Rows:    [][]string{{fmt.Sprint(before), fmt.Sprint(peak)}},
		Goals:   []report.Goal{{What: "MiB that the series add", Value: float64(peak - before), Limit: limitMiB}},
	}
	page.Cost("peak MiB with the series", float64(peak))
	require.NoError(b, page.Publish(*out))
}

func readAll(b *testing.B, client *cloudwatch.CloudWatch, start time.Time) {
	for first := 0; first < activeSeries; first += queriesPerGet {
		input := &cloudwatch.GetMetricDataInput{StartTime: &start, EndTime: aws.Time(time.Now())}
		for n := first; n < first+queriesPerGet; n++ {
			stat := &cloudwatch.MetricStat{Metric: apiMetric(n), Period: aws.Int64(60), Stat: aws.String("Sum")}
			query := &cloudwatch.MetricDataQuery{Id: aws.String(fmt.Sprint("m", n)), MetricStat: stat}
			input.MetricDataQueries = append(input.MetricDataQueries, query)
		}
		output, err := client.GetMetricData(input)
		require.NoError(b, err)
		require.Len(b, output.MetricDataResults, queriesPerGet)
		for _, result := range output.MetricDataResults {
			require.Len(b, result.Values, memoryMinutes)
		}
	}
}
