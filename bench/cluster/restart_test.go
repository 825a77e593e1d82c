package cluster

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/internal/cloud"
)

var downTime = flag.Duration("down", 10*time.Second, "how long a restarted daemon is down, and is observed afterwards")

// BenchmarkRestart counts the moves of a NAT gateway whose daemon restarts while its host stays up.
func BenchmarkRestart(b *testing.B) {
	page := report.Report{
		Name: "NAT gateway during a restart",
		Setup: []string{
			fmt.Sprintf("three hosts with default settings; the gateway's daemon is down for %s", *downTime),
		},
		Columns: []string{"signal", "holder of `vpcd.reconcile`", "gateway before", "while down", "afterwards"},
	}
	lab := startLab(b, binary)
	pause(b, *settle)
	nat := createNATGateway(b, lab)
	moves := 0
	for _, restart := range []struct {
		signal string
		stop   func(*cloud.Node)
		leads  bool
	}{
		{"SIGTERM", (*cloud.Node).Stop, false},
		{"SIGTERM", (*cloud.Node).Stop, true},
		{"SIGKILL", (*cloud.Node).Kill, false},
		{"SIGKILL", (*cloud.Node).Kill, true},
	} {
		before := nat.host(b, 0)
		other := nextHost(before)
		connection, unplug := nat.plugGuest(b, lab.Nodes[other])
		leader := other
		if restart.leads {
			leader = before
		}
		moveLeases(b, lab.Nodes[leader], network.ReconcileLeaseKey)

		restarted := lab.Nodes[before]
		restart.stop(restarted)
		pause(b, *downTime)
		during := nat.host(b, other)
		restarted.Start()
		restarted.WaitReady()
		pause(b, *downTime)
		after := nat.host(b, other)
		awaitProbes(b, []probe{connection})
		unplug()

		if during != before || after != before {
			moves++
		}
		row := []string{restart.signal}
		for _, host := range []int{leader, before, during, after} {
			row = append(row, lab.Nodes[host].Name())
		}
		page.Rows = append(page.Rows, row)
	}
	page.Goals = []report.Goal{{What: "restarts that moved the NAT gateway", Value: float64(moves), Limit: 0}}
	require.NoError(b, page.Publish(*out))
}
