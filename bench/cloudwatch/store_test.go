package cloudwatch

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/domains/cloudwatch/series"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	out  = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	fold = flag.Duration("fold", 30*time.Minute, "simulated time between two folds; a multiple of 30m")
)

const (
	account = "111111111111"

	diskSeries   = 1000
	diskDays     = 15
	activeSeries = 10_000
	putMinutes   = 30
	readSamples  = 500

	limitMiB      = 200
	slowdownLimit = 1.5
)

// startStore runs a store on its own server, and returns the server's directory.
func startStore(b *testing.B, options series.Options) (*series.Store, string) {
	server, _, js := testkit.StartTestJetStream(b)
	options.JetStream = js
	options.Bucket = kvstore.Open(js, series.Bucket)
	options.Lease = kvsync.NewLease(kvstore.OpenSyncBucket(js), series.LeaseKey, "n1/daemon", time.Minute)
	store := series.New(options)
	ctx, cancel := context.WithCancel(b.Context())
	var loops sync.WaitGroup
	for _, loop := range store.Domain().Loops {
		loops.Go(func() { _ = loop.Run(ctx) }) // a loop returns only when ctx ends
	}
	b.Cleanup(func() {
		cancel()
		loops.Wait()
	})
	return store, server.StoreDir()
}

func gauge(n int) cloudwatchapi.Metric {
	dimensions := map[string]string{"InstanceId": fmt.Sprintf("i-%017x", n/10), "Environment": "production"}
	return cloudwatchapi.Metric{Namespace: "Servers", Name: fmt.Sprint("Utilization", n%10), Dimensions: dimensions}
}

// percentage has two decimals and does not depend on the previous one, which is the worst case for compression.
func percentage() float64 { return float64(rand.IntN(10_000)) / 100 }

// putGauges stores one point a minute for the first count series.
func putGauges(b *testing.B, store *series.Store, count int, start time.Time, minutes int) {
	var points []series.Point
	for n := range count {
		metric := gauge(n)
		for minute := range minutes {
			points = append(points, series.Point{
				Metric: metric,
				Unit:   "Percent",
				Time:   start.Add(time.Duration(minute) * time.Minute),
				Values: []series.Weighted{{Value: percentage(), Count: 1}},
			})
		}
	}
	require.NoError(b, store.Put(b.Context(), account, points))
}

func awaitHeadBelow(b *testing.B, store *series.Store, bytes int) {
	testkit.Eventually(b, 5*time.Minute, func() (bool, string) {
		return store.Usage().HeadBytes < bytes, fmt.Sprint(store.Usage())
	})
}

// allocatedMiB returns the disk space of a directory that a server is changing.
func allocatedMiB(b *testing.B, dir string) float64 {
	var blocks int64
	require.NoError(b, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		var stat syscall.Stat_t
		if syscall.Lstat(path, &stat) == nil {
			blocks += stat.Blocks
		}
		return nil
	}))
	return float64(blocks*512) / (1 << 20)
}

// BenchmarkDisk loads the points in their order on a simulated clock, so the store rewrites its series as often as it
// would in 15 days.
func BenchmarkDisk(b *testing.B) {
	start := time.Now().Truncate(time.Hour).AddDate(0, 0, -diskDays)
	var clock atomic.Int64
	clock.Store(start.Unix())
	const leastBytesPerPoint = 23
	foldBytes := int(fold.Minutes()) * diskSeries * leastBytesPerPoint
	store, dir := startStore(b, series.Options{
		Now:          func() time.Time { return time.Unix(clock.Load(), 0) },
		FoldBytes:    foldBytes,
		FoldInterval: *fold,
	})
	const minutes = diskDays * 24 * 60
	var peak, last float64
	for minute := 0; minute < minutes; minute += putMinutes {
		clock.Add(putMinutes * 60)
		putGauges(b, store, diskSeries, start.Add(time.Duration(minute)*time.Minute), putMinutes)
		awaitHeadBelow(b, store, foldBytes)
		last = allocatedMiB(b, dir)
		peak = max(peak, last)
	}
	for n := range diskSeries {
		query := series.Query{Metric: gauge(n), Start: start, End: time.Now(), Period: 30 * 24 * time.Hour}
		result, err := store.Read(b.Context(), account, query)
		require.NoError(b, err)
		require.EqualValues(b, minutes, result[0].Count)
	}
	stored := float64(store.Usage().StoredBytes)
	page := report.Report{
		Name: "CloudWatch disk",
		Setup: []string{
			fmt.Sprintf("%d series of random percentages with two decimals, one point a minute for %d days",
				diskSeries, diskDays),
			fmt.Sprintf("loaded below the API on a simulated clock, and folded every %v of it", *fold),
			"disk is what the server's directory allocates, with the log and with superseded values",
		},
		Columns: []string{"disk at the end, MiB", "peak disk, MiB", "counted against the budget, MiB", "bytes a point"},
		Rows: [][]string{{
			fmt.Sprintf("%.0f", last),
			fmt.Sprintf("%.0f", peak),
			fmt.Sprintf("%.0f", stored/(1<<20)),
			fmt.Sprintf("%.2f", stored/(diskSeries*minutes)),
		}},
		Goals: []report.Goal{{What: "peak MiB of disk", Value: peak, Limit: limitMiB}},
	}
	page.Cost("peak MiB of disk", peak)
	require.NoError(b, page.Publish(*out))
}

// BenchmarkRead reads one series from a store that has no other, and from one that has many.
func BenchmarkRead(b *testing.B) {
	page := report.Report{
		Name: "CloudWatch reads",
		Setup: []string{
			fmt.Sprintf("the median of %d reads below the API, alternating between two stores", readSamples),
		},
		Columns: []string{"read of one series", "alone", fmt.Sprintf("among %d", activeSeries)},
	}
	now := time.Now().Truncate(time.Minute)
	var stores []*series.Store
	for _, count := range []int{1, activeSeries} {
		store, _ := startStore(b, series.Options{FoldBytes: 1})
		putGauges(b, store, 1, now.AddDate(0, 0, -7), 7*24*60)
		putGauges(b, store, count, now.Add(-10*time.Minute), 10)
		awaitHeadBelow(b, store, 1)
		stores = append(stores, store)
	}
	for _, read := range []struct {
		name         string
		span, period time.Duration
	}{
		{"5 minutes", 5 * time.Minute, time.Minute},
		{"7 days", 7 * 24 * time.Hour, time.Hour},
	} {
		query := series.Query{Metric: gauge(0), Start: now.Add(-read.span), End: now, Period: read.period}
		var times [2][]time.Duration
		for range readSamples {
			for i, store := range stores {
				began := time.Now()
				result, err := store.Read(b.Context(), account, query)
				times[i] = append(times[i], time.Since(began))
				require.NoError(b, err)
				require.Len(b, result, int(read.span/read.period))
			}
		}
		alone, among := report.Median(times[0]), report.Median(times[1])
		page.Rows = append(page.Rows, []string{
			read.name, alone.Round(time.Microsecond).String(), among.Round(time.Microsecond).String(),
		})
		page.Time(read.name+", alone", alone)
		page.Time(read.name+", among many", among)
		slowdown := report.Ratio(among, alone)
		page.Goals = append(page.Goals,
			report.Goal{What: "slowdown of reading " + read.name, Value: slowdown, Limit: slowdownLimit})
	}
	require.NoError(b, page.Publish(*out))
}
