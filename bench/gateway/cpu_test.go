package gateway

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
)

// nodePeer returns a node with clients that sign as its administrator.
func nodePeer(b *testing.B, name string, node *cloud.Node) *peer {
	b.Helper()
	keys, err := node.Session().Config.Credentials.Get()
	require.NoError(b, err)
	addr := strings.TrimPrefix(node.Endpoint(), "http://")
	return newPeer(b, name, node.Process().PID(), addr, keys.AccessKeyID, keys.SecretAccessKey)
}

// BenchmarkCallCPU compares the server's CPU time for a signed GetCallerIdentity with the last release's.
func BenchmarkCallCPU(b *testing.B) {
	page := report.Report{
		Name: "gateway CPU",
		Setup: []string{
			fmt.Sprintf("%d clients with a connection each, every request signed, %d alternating rounds of %s",
				clients, rounds, roundTime),
			"one-node clouds with default settings, so with a log line for each request",
			report.Load(),
		},
		Columns: columns(),
	}
	peers := []*peer{
		nodePeer(b, "spinifex", cloud.StartCurrent(b, cloud.Options{})),
		nodePeer(b, process.BaselineRelease, cloud.StartRelease(b, cloud.Options{})),
	}
	for _, p := range peers {
		p.round(b, identity(), &measured{}) // warm-up
	}
	seen := make([]measured, len(peers))
	for range rounds {
		for i, p := range peers {
			p.round(b, identity(), &seen[i])
		}
	}
	for i, m := range seen {
		page.Rows = append(page.Rows, m.row(peers[i].name, identity()))
	}
	page.Goals = []report.Goal{{
		What:  "server CPU for a signed GetCallerIdentity, of " + process.BaselineRelease + "'s",
		Value: float64(seen[0].perCall(seen[0].server)) / float64(seen[1].perCall(seen[1].server)),
		Limit: 0.6,
	}}
	require.NoError(b, page.Publish(*out))
}
