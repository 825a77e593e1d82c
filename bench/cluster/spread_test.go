package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// BenchmarkSpread counts the leases of each node after the cluster's start, and after a node's return.
func BenchmarkSpread(b *testing.B) {
	page := report.Report{
		Name: "lease spread",
		Setup: []string{
			fmt.Sprintf("three empty nodes with default settings; leases without sessions and claims, "+
				"%s after the nodes are ready", *settle),
			"the node with the most leases loses power, and returns once the others have taken them over",
		},
		Columns: []string{"after", "n1", "n2", "n3"},
	}
	lab := startLab(b, binary)
	pause(b, *settle)
	fullest := recordSpread(b, &page, lab.Nodes, "the start")

	lab.PowerOff(fullest)
	name := lab.Nodes[fullest].Name()
	machinelab.Await(b, func() (bool, string) {
		leases := listLeases(b, lab.Nodes[nextHost(fullest)])
		return countHeld(leases, name) == 0, fmt.Sprintf("%s still has leases: %v", name, leases)
	})
	lab.PowerOn(fullest)
	pause(b, *settle)
	recordSpread(b, &page, lab.Nodes, "the return of "+name)
	require.NoError(b, page.Publish(*out))
}

// recordSpread adds the current distribution to the report, and returns the node with the most leases.
func recordSpread(b *testing.B, page *report.Report, nodes []*cloud.Node, after string) int {
	leases := listLeases(b, nodes[0])
	require.NotEmpty(b, leases)
	row := []string{after}
	counts := make([]int, len(nodes))
	for i, n := range nodes {
		counts[i] = countHeld(leases, n.Name())
		row = append(row, fmt.Sprint(counts[i]))
	}
	most := slices.Max(counts)
	page.Rows = append(page.Rows, row)
	page.Goals = append(page.Goals, report.Goal{
		What:  "largest share of the leases on one node after " + after,
		Value: float64(most) / float64(len(leases)),
		Limit: 0.5,
	})
	return slices.Index(counts, most)
}

func countHeld(leases []cloud.Lease, node string) (count int) {
	for _, lease := range leases {
		if holderNode(lease) == node {
			count++
		}
	}
	return count
}
