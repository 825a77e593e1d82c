package dynamodb

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/apiload"
	"github.com/mulgadc/spinifex/bench/report"
)

func BenchmarkRequests(b *testing.B) {
	page := report.Report{
		Name: "DynamoDB requests",
		Setup: []string{
			fmt.Sprintf("%d clients use random keys among %d items of 200 bytes; a query returns %d; "+
				"median of %d alternating rounds of %s",
				apiload.Clients, smallTable, partitionItems, *rounds, roundTime),
			"a one-node cloud with default settings checks signatures and policies, logs every request and syncs " +
				"every write; dynalite on disk does not sync, and ministack keeps items in memory",
			"requests a second over plain HTTP, with the server's CPU time for each; the clients share the machine",
			"the empty server is Go's net/http with fixed responses; its CPU time includes the clients'",
		},
		Columns: []string{"requests"},
	}
	servers := []*server{
		startSpinifex(b),
		startPeer(b, "dynalite on disk", dynalite("--path", b.TempDir())),
		startPeer(b, "dynalite in memory", dynalite()),
		startPeer(b, "ministack", apiload.Ministack),
		startEmptyServer(b),
	}
	for _, s := range servers {
		s.fillSmallTable(b)
		page.Columns = append(page.Columns, s.Name)
	}
	for _, load := range []struct {
		name    string
		request workload
		hasGoal bool
	}{
		{"puts", put, true},
		{"gets", get, true},
		{"queries", query, true},
		{"consistent gets", consistentGet, false},
	} {
		b.Run(load.name, func(b *testing.B) {
			speeds := medianSpeeds(b, load.request, servers...)
			row := []string{load.name}
			for _, result := range speeds {
				row = append(row, result.String())
			}
			page.Rows = append(page.Rows, row)
			page.Rate(load.name+"/s", 1/speeds[0].Elapsed.Seconds())
			if load.hasGoal {
				own, onDisk, inMemory := speeds[0].Elapsed, speeds[1].Elapsed, min(speeds[2].Elapsed, speeds[3].Elapsed)
				page.Goals = append(page.Goals,
					leadGoal(load.name+" to dynalite on disk", own, onDisk),
					leadGoal(load.name+" to the faster peer in memory", own, inMemory))
			}
			servers[0].Profile(b, load.name, servers[0].round(b, load.request))
		})
	}
	require.NoError(b, page.Publish(*out))
}

func leadGoal(what string, own, peer time.Duration) report.Goal {
	return report.Goal{What: what, Value: report.Ratio(peer, own), Limit: 3, AtLeast: true}
}
