package cluster

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	busyTime  = flag.Duration("busy", 3*time.Minute, "how long the machine is overloaded")
	busyLoops = flag.Int("busy-loops", 4, "number of processes that spin")
	busyMiB   = flag.Int("busy-mib", 256, "MiB that the disk load writes between two fsyncs")
)

// BenchmarkBusy counts failed calls and failovers. No node fails, so every failover is needless.
func BenchmarkBusy(b *testing.B) {
	page := report.Report{
		Name: "cluster on a busy machine",
		Setup: []string{
			"three nodes on loopback, with default settings but no network driver",
			fmt.Sprintf("%s beside %d busy loops and a writer that repeatedly writes and syncs %d MiB",
				*busyTime, *busyLoops, *busyMiB),
			fmt.Sprintf("each node has a client of SQS and one of parameters, which pause %s between rounds, "+
				"do not retry, and give up after %s", clientPause, *callTimeout),
			"losses and takeovers are the nodes' counters, without sessions, claims and orderly handovers",
		},
		Columns: []string{"calls", "failed", "p99", "slowest", "leases lost", "leases taken over"},
	}
	nodes := cloud.Form(b, cloud.Options{Binary: binary, Env: []string{"SPINIFEX_LOG_LEVEL=info"}}, clusterSize)
	pause(b, *settle)
	var calls callLog
	var clients []client
	for _, n := range nodes {
		clients = append(clients, newQueueClient(b, n, &calls), newParameterClient(n, &calls))
	}
	before := countFailovers(b, nodes)
	runOverloaded(b, clients)
	after := countFailovers(b, nodes)

	losses := after.losses - before.losses
	takeovers := after.takeovers - before.takeovers
	p99 := report.Quantile(calls.times, 0.99)
	page.Rows = [][]string{{
		fmt.Sprint(len(calls.times)), fmt.Sprint(calls.failed), p99.Round(time.Millisecond).String(),
		report.Quantile(calls.times, 1).Round(time.Millisecond).String(), fmt.Sprint(losses), fmt.Sprint(takeovers),
	}}
	page.More = []report.Table{countTable("Failed calls", "error", calls.errors)}
	page.Time("p99", p99)
	page.Cost("failed calls", float64(calls.failed))
	page.Cost("leases lost", losses)
	page.Cost("leases taken over", takeovers)
	require.NoError(b, page.Publish(*out))
}

// runOverloaded runs the clients beside the busy loops and the disk load.
func runOverloaded(b *testing.B, clients []client) {
	ctx, cancel := context.WithTimeout(b.Context(), *busyTime)
	defer cancel()
	running, ctx := errgroup.WithContext(ctx)
	for range *busyLoops {
		running.Go(func() error { return loadCPU(ctx) })
	}
	path := filepath.Join(b.TempDir(), "load") // on the nodes' file system
	running.Go(func() error { return loadDisk(ctx, path) })
	for _, c := range clients {
		running.Go(func() error {
			c.repeat(ctx)
			return nil
		})
	}
	require.NoError(b, running.Wait())
}

// loadCPU spins in another process, because a goroutine would compete with the clients instead of the nodes.
func loadCPU(ctx context.Context) error {
	loop, err := process.Start(process.Options{Path: "sh", Args: []string{"-c", "while :; do :; done"}})
	if err != nil {
		return err
	}
	<-ctx.Done()
	return loop.Kill()
}

func loadDisk(ctx context.Context, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer file.Close()
	block := make([]byte, 1<<20)
	rand.Read(block) // a virtual disk may skip zeros
	for ctx.Err() == nil {
		for i := range int64(*busyMiB) {
			if _, err := file.WriteAt(block, i<<20); err != nil {
				return err
			}
		}
		if err := file.Sync(); err != nil {
			return err
		}
	}
	return nil
}

type failovers struct{ losses, takeovers float64 }

var failoverSample = regexp.MustCompile(`(?m)^spinifex_lease_(losses|takeovers)_total\{(.*)\} (\S+)$`)

// countFailovers sums the nodes' counters. An orderly handover is in neither: it counts as a release.
func countFailovers(b *testing.B, nodes []*cloud.Node) (total failovers) {
	for _, n := range nodes {
		metrics := testkit.Must(getTelemetry(n, "/metrics"))(b)
		samples := failoverSample.FindAllStringSubmatch(string(metrics), -1)
		require.NotEmpty(b, samples, "%s exports no lease counters", n.Name())
		for _, sample := range samples {
			counter, labels := sample[1], sample[2]
			value := testkit.Must(strconv.ParseFloat(sample[3], 64))(b)
			if isSession(labels) || strings.Contains(labels, `reason="claim"`) {
				continue
			}
			if counter == "losses" {
				total.losses += value
			} else {
				total.takeovers += value
			}
		}
	}
	return total
}
