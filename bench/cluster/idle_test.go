package cluster

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var idleTime = flag.Duration("idle", time.Minute, "how long the idle cluster is measured")

// idleCost is the mean consumption of a node.
type idleCost struct{ cores, bytesPerSecond, memoryMiB float64 }

// BenchmarkIdle measures the CPU time, disk writes and memory of an empty cluster.
func BenchmarkIdle(b *testing.B) {
	page := report.Report{
		Name: "idle cluster",
		Setup: []string{
			fmt.Sprintf("three empty nodes with default settings, measured for %s from %s after the start",
				*idleTime, *settle),
			"means of the nodes' processes; disk writes are write_bytes of /proc/PID/io, which counts whole pages",
		},
		Columns: []string{"CPU, % of a core", "disk writes, KiB/s", "GiB a day", "anonymous memory, MiB"},
	}
	lab := startLab(b, binary, profilerSettings()...)
	pause(b, *settle)
	cost := measureIdle(b, lab.Nodes)
	page.Rows = [][]string{cost.row()}
	page.Cost("CPU, % of a core", 100*cost.cores)
	page.Cost("disk writes, KiB/s", cost.bytesPerSecond/(1<<10))
	page.Cost("anonymous memory, MiB", cost.memoryMiB)
	if *profileDir != "" {
		saveProfiles(b, lab, *profileDir)
	}
	require.NoError(b, page.Publish(*out))
}

func (c idleCost) row() []string {
	const secondsPerDay = 24 * 60 * 60
	return []string{
		fmt.Sprintf("%.2f", 100*c.cores),
		fmt.Sprintf("%.1f", c.bytesPerSecond/(1<<10)),
		fmt.Sprintf("%.2f", c.bytesPerSecond*secondsPerDay/(1<<30)),
		fmt.Sprintf("%.0f", c.memoryMiB),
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
		memoryMiB:      meanAnonymousMiB(b, nodes),
	}
}

// meanAnonymousMiB leaves out the pages of the binary, which the kernel drops and reads again at any time.
func meanAnonymousMiB(b *testing.B, nodes []*cloud.Node) (mean float64) {
	for _, n := range nodes {
		status := testkit.Must(os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Process().PID())))(b)
		_, value, _ := strings.Cut(string(status), "RssAnon:")
		var kibibytes float64
		testkit.Must(fmt.Sscan(value, &kibibytes))(b)
		mean += kibibytes / 1024 / float64(len(nodes))
	}
	return mean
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
