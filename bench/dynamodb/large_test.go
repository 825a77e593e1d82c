package dynamodb

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/apiload"
	"github.com/mulgadc/spinifex/bench/jsonclient"
	"github.com/mulgadc/spinifex/bench/report"
)

var largeTable = flag.Int("items", 20_000_000, "number of items in the large table; a multiple of 10")

func BenchmarkLargeTable(b *testing.B) {
	require.Zero(b, *largeTable%partitionItems)
	page := report.Report{
		Name: "DynamoDB large table",
		Setup: []string{
			fmt.Sprintf("%d items of 200 bytes are written in key order to the table store of a stopped node; "+
				"the node then overwrites a random tenth through BatchWriteItem, and is killed", *largeTable),
			"a restart lasts from the start of the process to the first consistent read",
			"memory is the peak resident size of all of the node's runs; the kernel may also cache its files",
			fmt.Sprintf("%d clients get random items, in rounds that alternate with a cloud of %d items",
				apiload.Clients, smallTable),
		},
		Columns: []string{"measurement", "result"},
	}
	row := func(name string, result any) {
		page.Rows = append(page.Rows, []string{name, fmt.Sprint(result)})
		b.Logf("%s: %v", name, result) // with -v, an interrupted run still has results
	}
	large := startSpinifex(b)
	large.items = *largeTable
	large.Node.Stop()
	row("time to load", timed(func() { loadStopped(b, large.Node, large.items) }))
	large.start(b)
	overwritten := rand.Perm(large.items)[:large.items/10]
	row("time to overwrite a tenth", timed(func() { large.write(b, overwritten) }))
	memory := large.Usage().PeakMemory
	row("memory until then, MiB", memory>>20)
	large.Node.Kill()
	afterKill := large.start(b)
	row("restart after a kill", afterKill)
	row("CPU for that restart", large.Usage().CPU.Round(10*time.Millisecond))

	small := startSpinifex(b)
	small.fillSmallTable(b)
	speeds := medianSpeeds(b, get, large, small)
	large.Profile(b, "large", large.round(b, get))
	memory = max(memory, large.Usage().PeakMemory)
	row("time to stop", timed(large.Node.Stop))
	afterStop := large.start(b)

	row("memory, MiB", memory>>20)
	row("restart after a stop", afterStop)
	row("CPU for that restart", large.Usage().CPU.Round(10*time.Millisecond))
	row("gets a second (CPU for each)", speeds[0])
	row("the same in the small table", speeds[1])
	page.Cost("MiB of memory", float64(memory>>20))
	page.Time("restart after a kill", afterKill)
	page.Time("CPU for a get", speeds[0].CPU)
	page.Goals = []report.Goal{
		{What: "MiB of memory", Value: float64(memory >> 20), Limit: 768},
		{What: "seconds to restart", Value: max(afterKill, afterStop).Seconds(), Limit: 5},
		{What: "CPU of a get to the small table's", Value: report.Ratio(speeds[0].CPU, speeds[1].CPU), Limit: 2},
		{What: "slowdown of gets", Value: report.Ratio(speeds[0].Elapsed, speeds[1].Elapsed), Limit: 2},
	}
	require.NoError(b, page.Publish(*out))
}

func timed(run func()) time.Duration {
	began := time.Now()
	run()
	return time.Since(began).Round(10 * time.Millisecond)
}

// start starts a stopped node, and returns the time until it serves its table.
func (s *server) start(b *testing.B) time.Duration {
	return timed(func() {
		s.Node.Start()
		s.Await(b, func(c *jsonclient.Client) error { return consistentGet(c, s.items-1) })
	})
}
