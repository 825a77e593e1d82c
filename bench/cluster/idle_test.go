package cluster

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var idleTime = flag.Duration("idle", 2*time.Minute, "how long each idle cluster is measured")

// idleCost is the mean consumption of a node.
type idleCost struct{ cores, bytesPerSecond float64 }

// BenchmarkIdle compares the CPU time and the disk writes of an empty cluster with the last release's.
func BenchmarkIdle(b *testing.B) {
	page := report.Report{
		Name: "idle cluster",
		Setup: []string{
			fmt.Sprintf("three empty nodes with default settings, measured for %s from %s after the start; "+
				"one cluster at a time", *idleTime, *settle),
			"means of the nodes' processes; disk writes are write_bytes of /proc/PID/io, which counts whole pages",
			report.Load(),
		},
		Columns: []string{"version", "CPU, % of a core", "disk writes, KiB/s", "GiB a day"},
	}
	var costs []idleCost
	for _, v := range versions(b) {
		b.Run(v.name, func(b *testing.B) {
			lab := startLab(b, v.binary, profilerSettings()...)
			pause(b, *settle)
			cost := measureIdle(b, lab.Nodes)
			costs = append(costs, cost)
			page.Rows = append(page.Rows, cost.row(v.name))
			if *profileDir != "" {
				saveProfiles(b, lab, filepath.Join(*profileDir, v.name))
			}
		})
	}
	if len(costs) == 2 { // -bench can select one version
		current, release := costs[0], costs[1]
		relative := " of an idle cluster, of " + process.LastRelease + "'s"
		page.Goals = []report.Goal{
			{What: "disk writes" + relative, Value: current.bytesPerSecond / release.bytesPerSecond, Limit: 0.5},
			{What: "CPU" + relative, Value: current.cores / release.cores, Limit: 0.5},
		}
	}
	if !b.Failed() {
		require.NoError(b, page.Publish(*out))
	}
}

func (c idleCost) row(name string) []string {
	const secondsPerDay = 24 * 60 * 60
	return []string{
		name,
		fmt.Sprintf("%.2f", 100*c.cores),
		fmt.Sprintf("%.1f", c.bytesPerSecond/(1<<10)),
		fmt.Sprintf("%.2f", c.bytesPerSecond*secondsPerDay/(1<<30)),
	}
}

func measureIdle(b *testing.B, nodes []*cloud.Node) idleCost {
	start := time.Now()
	cpuBefore, writtenBefore := totalUsage(b, nodes)
	pause(b, *idleTime)
	cpu, written := totalUsage(b, nodes)
	require.Positive(b, written, "the kernel counted no disk writes; set TMPDIR to a directory on a disk")
	nodeSeconds := time.Since(start).Seconds() * float64(len(nodes))
	return idleCost{
		cores:          (cpu - cpuBefore).Seconds() / nodeSeconds,
		bytesPerSecond: float64(written-writtenBefore) / nodeSeconds,
	}
}

// totalUsage returns the CPU time that the nodes have used so far, and the bytes that they have written to disk.
func totalUsage(b *testing.B, nodes []*cloud.Node) (cpu time.Duration, written int64) {
	for _, n := range nodes {
		counters := testkit.Must(os.ReadFile(fmt.Sprintf("/proc/%d/io", n.Process().PID())))(b)
		_, value, _ := strings.Cut(string(counters), "\nwrite_bytes:")
		var bytes int64
		testkit.Must(fmt.Sscan(value, &bytes))(b)
		written += bytes
		cpu += n.Usage().CPU
	}
	return cpu, written
}
