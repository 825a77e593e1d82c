package rds

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
)

// drainInTurn drains and reboots the node of a Multi-AZ primary, and then immediately that of its successor.
func drainInTurn(t *testing.T) {
	const longestOutage = 5 * time.Second
	lab := rdslab.Start(t, machinelab.Options{Binary: binary, Nodes: 3})
	u := rdslab.NewUser(t, lab, "shop")
	db := u.Create("shop", "MultiAZ=true")
	l := startLedger(u, db)
	awaitStandby(u)
	operate := func(args ...string) {
		t.Helper()
		result := u.Node.Spinifex(args...)
		require.Zero(t, result.Status, result.Stdout+result.Stderr)
	}
	for range 2 {
		primary, standby := roles(u, db)
		node := lab.Nodes[primary]
		standbyZone := u.Instance("shop", "SecondaryAvailabilityZone")
		assert.NotEqual(t, standbyZone, u.Instance("shop", "AvailabilityZone"))

		operate("node", "drain", node.Name())
		assert.Equal(t, standby, u.NodeOf(db.Machine().Node), "the drain has waited for the switchover")
		assert.Equal(t, standbyZone, u.Instance("shop", "AvailabilityZone"))
		assert.Equal(t, standbyZone, db.Machine().Zone)
		outage := l.progress()
		t.Log("switchover: no commits for", outage)
		assert.Less(t, outage, longestOutage)

		node.Stop()
		require.Zero(t, node.Spinifex("machines", "halt").Status)
		outage = l.progress()
		t.Log("the standby's shutdown: no commits for", outage)
		assert.Less(t, outage, longestOutage)
		node.Start()
		node.WaitReady()
		operate("node", "uncordon", node.Name())
		assert.Less(t, l.progress(), longestOutage)
	}
	awaitStandby(u)
	assert.Contains(t, events(u), "drained for maintenance")
	l.check(db)
}
