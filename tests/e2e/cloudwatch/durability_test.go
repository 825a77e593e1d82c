package cloudwatch

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	durabilitySeries = 400
	// durabilitySpan is how far back the calls begin. Each call has a minute of its own.
	durabilitySpan = 13 * 24 * time.Hour
)

// durabilityLoad sends numbered calls, and never repeats one. Call n adds n to every series, in minute n.
type durabilityLoad struct {
	start time.Time
	calls atomic.Int64
	// acknowledged has the numbers of the calls that succeeded, and successes counts them for each node.
	acknowledged sync.Map
	successes    [3]atomic.Int64
}

func (l *durabilityLoad) send(ctx context.Context, node int, client *cloudwatch.CloudWatch) {
	n := l.calls.Add(1)
	input := &cloudwatch.PutMetricDataInput{Namespace: aws.String("Durability")}
	for series := range durabilitySeries {
		input.MetricData = append(input.MetricData, &cloudwatch.MetricDatum{
			MetricName: aws.String(fmt.Sprint("m", series)),
			Timestamp:  aws.Time(l.start.Add(time.Duration(n) * time.Minute)),
			Value:      aws.Float64(float64(n)),
		})
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if _, err := client.PutMetricDataWithContext(ctx, input); err == nil {
		l.acknowledged.Store(n, true)
		l.successes[node].Add(1)
	}
}

// run sends calls to every node until stop is called.
func (l *durabilityLoad) run(t *testing.T, nodes []*cloud.Node) (stop func()) {
	running, cancel := context.WithCancel(t.Context())
	var senders sync.WaitGroup
	for i, node := range nodes {
		client := cloudwatch.New(node.Session())
		senders.Go(func() {
			for ticks := time.Tick(200 * time.Millisecond); running.Err() == nil; <-ticks {
				l.send(t.Context(), i, client)
			}
		})
	}
	t.Cleanup(senders.Wait)
	return func() {
		cancel()
		senders.Wait()
	}
}

func (l *durabilityLoad) awaitProgress(t *testing.T, node int) {
	t.Helper()
	want := l.successes[node].Load() + 3
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		return l.successes[node].Load() >= want, fmt.Sprintf("node %d accepts no metrics", node+1)
	})
}

// read returns the sum of each minute of a series, by the number of its call.
func (l *durabilityLoad) read(t *testing.T, client *cloudwatch.CloudWatch, series int) map[int64]float64 {
	t.Helper()
	metric := &cloudwatch.Metric{Namespace: aws.String("Durability"), MetricName: aws.String(fmt.Sprint("m", series))}
	output, err := client.GetMetricData(&cloudwatch.GetMetricDataInput{
		StartTime: &l.start,
		EndTime:   aws.Time(l.start.Add(durabilitySpan)),
		MetricDataQueries: []*cloudwatch.MetricDataQuery{{
			Id:         aws.String("sums"),
			MetricStat: &cloudwatch.MetricStat{Metric: metric, Period: aws.Int64(60), Stat: aws.String("Sum")},
		}},
	})
	require.NoError(t, err)
	require.Nil(t, output.NextToken)
	sums := map[int64]float64{}
	result := output.MetricDataResults[0]
	for i, at := range result.Timestamps {
		sums[int64(at.Sub(l.start)/time.Minute)] = *result.Values[i]
	}
	return sums
}

// check requires that every acknowledged call counts once, and that any other counts once or not at all.
func (l *durabilityLoad) check(t *testing.T, client *cloudwatch.CloudWatch) map[int64]float64 {
	t.Helper()
	var acknowledged []int64
	for n := range l.acknowledged.Range {
		acknowledged = append(acknowledged, n.(int64))
	}
	sums := l.read(t, client, 0)
	for _, n := range acknowledged {
		require.Contains(t, sums, n, "an acknowledged call is lost")
	}
	for n, sum := range sums {
		require.EqualValues(t, n, sum, "call %d does not count once", n)
	}
	return sums
}

// durabilityLeader returns the index of the node that compacts the metrics.
func durabilityLeader(t *testing.T, nodes []*cloud.Node) (index int) {
	t.Helper()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		leases, fault := nodes[0].TryLeases()
		index = slices.IndexFunc(nodes, func(n *cloud.Node) bool {
			return slices.ContainsFunc(leases, func(l cloud.Lease) bool {
				return l.Key == "cloudwatch.series" && strings.HasPrefix(l.Holder, n.Name()+"/")
			})
		})
		return index >= 0, fmt.Sprint(fault, leases)
	})
	return index
}

// durabilityAwaitFold returns once the leader has written some of the series to their bucket.
func durabilityAwaitFold(t *testing.T, node *cloud.Node) {
	t.Helper()
	size := func() (total int64) {
		require.NoError(t, filepath.WalkDir(node.Dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && strings.Contains(path, "KV_spinifex-series/msgs/") && strings.HasSuffix(path, ".blk") {
				if info, err := entry.Info(); err == nil {
					total += info.Size()
				}
			}
			return nil
		}))
		return total
	}
	before := size()
	testkit.Eventually(t, 3*time.Minute, func() (bool, string) {
		change := size() - before
		return max(change, -change) > 4<<10, "no fold has begun"
	})
}

// The leader is killed or paused while it folds, under load on all three nodes.
func TestDurability(t *testing.T) {
	testkit.RequireFull(t)
	env := []string{"SPINIFEX_CLOUDWATCH_REPORT_INTERVAL=1s"} // folds every 30 s
	nodes := cloud.Form(t, cloud.Options{Binary: binary, TTL: "6s", Env: env}, 3)
	load := &durabilityLoad{start: time.Now().Add(-durabilitySpan).Truncate(time.Hour)}
	patient := aws.NewConfig().WithMaxRetries(8)
	stop := load.run(t, nodes)
	load.awaitProgress(t, 0)
	for _, fault := range []string{"kill", "pause", "kill"} {
		leader := durabilityLeader(t, nodes)
		survivor := (leader + 1) % len(nodes)
		nodes[leader].PinLease("cloudwatch.series", nodes[survivor])
		durabilityAwaitFold(t, nodes[leader])
		if fault == "kill" {
			nodes[leader].Kill()
		} else {
			nodes[leader].Freeze()
		}
		began := time.Now()
		load.awaitProgress(t, survivor)
		load.check(t, cloudwatch.New(nodes[survivor].Session(), patient))
		t.Logf("%s: writes and reads worked again within %s", fault, time.Since(began))
		durabilityAwaitFold(t, nodes[survivor])
		if fault == "kill" {
			nodes[leader].Start()
			nodes[leader].WaitReady()
		} else {
			nodes[leader].Thaw()
		}
		load.awaitProgress(t, leader)
		load.check(t, cloudwatch.New(nodes[leader].Session(), patient))
	}
	stop()
	want := load.check(t, cloudwatch.New(nodes[0].Session(), patient))
	t.Logf("%d of %d calls are stored", len(want), load.calls.Load())
	for i, node := range nodes {
		client := cloudwatch.New(node.Session(), patient)
		for series := i; series < durabilitySeries; series += len(nodes) {
			require.Equal(t, want, load.read(t, client, series), "series %d", series)
		}
	}

	credentials := nodes[0].Session().Config.Credentials
	dir := nodes[0].UnpackBackup(t)
	for _, node := range nodes {
		node.Kill()
	}
	restored := cloud.Start(t, cloud.Options{Binary: binary, Dir: dir})
	client := cloudwatch.New(restored.Session(), patient.WithCredentials(credentials))
	assert.Equal(t, want, load.read(t, client, durabilitySeries-1), "after a restore")
}
