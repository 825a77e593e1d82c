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
	busyTime  = flag.Duration("busy", 10*time.Minute, "how long the machine is overloaded")
	busyLoops = flag.Int("busy-loops", 4, "number of processes that spin")
	busyMiB   = flag.Int("busy-mib", 256, "MiB that the disk load writes between two fsyncs")
)

// busyCluster is one side of the comparison.
type busyCluster struct {
	name  string
	nodes []*cloud.Node
	calls callLog
	// before and during count the failovers up to the start of the load, and under it.
	before, during failovers
}

// BenchmarkBusy compares failed calls and failovers with the last release's. No node fails, so every failover is
// needless. Both clusters run at the same time to get the same load, and on loopback because there is only one lab.
func BenchmarkBusy(b *testing.B) {
	page := report.Report{
		Name: "cluster on a busy machine",
		Setup: []string{
			"two clusters of three nodes at the same time, with default settings but no network driver",
			fmt.Sprintf("%s beside %d busy loops and a writer that repeatedly writes and syncs %d MiB",
				*busyTime, *busyLoops, *busyMiB),
			fmt.Sprintf("each node has a client of SQS and one of parameters, which pause %s between rounds, "+
				"do not retry, and give up after %s", clientPause, *callTimeout),
			"losses and takeovers are the nodes' counters, without sessions, claims and orderly handovers",
			report.Load(),
		},
		Columns: []string{"version", "calls", "failed", "p99", "slowest", "leases lost", "leases taken over"},
	}
	var clusters []*busyCluster
	for _, v := range versions(b) {
		options := cloud.Options{Binary: v.binary, Env: []string{"SPINIFEX_LOG_LEVEL=info"}}
		clusters = append(clusters, &busyCluster{name: v.name, nodes: cloud.Form(b, options, clusterSize)})
	}
	pause(b, *settle)
	var clients []client
	for _, c := range clusters {
		for _, n := range c.nodes {
			clients = append(clients, newQueueClient(b, n, &c.calls), newParameterClient(n, &c.calls))
		}
		c.before = countFailovers(b, c.nodes)
	}

	runOverloaded(b, clients)

	for _, c := range clusters {
		total := countFailovers(b, c.nodes)
		c.during = failovers{losses: total.losses - c.before.losses, takeovers: total.takeovers - c.before.takeovers}
		page.Rows = append(page.Rows, c.row())
		page.More = append(page.More, countTable("Failed calls of "+c.name, "error", c.calls.errors))
	}
	current, release := clusters[0], clusters[1]
	beside := ", beside " + release.name + "'s"
	page.Goals = []report.Goal{
		{What: "failed calls" + beside, Value: float64(current.calls.failed), Limit: float64(release.calls.failed)},
		{What: "leases lost" + beside, Value: current.during.losses, Limit: release.during.losses},
		{What: "leases taken over" + beside, Value: current.during.takeovers, Limit: release.during.takeovers},
	}
	require.NoError(b, page.Publish(*out))
}

func (c *busyCluster) row() []string {
	return []string{
		c.name, fmt.Sprint(len(c.calls.times)), fmt.Sprint(c.calls.failed),
		report.Quantile(c.calls.times, 0.99).Round(time.Millisecond).String(),
		report.Quantile(c.calls.times, 1).Round(time.Millisecond).String(),
		fmt.Sprint(c.during.losses), fmt.Sprint(c.during.takeovers),
	}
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
