package faults

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/machinelab"
)

// TestInstanceRecovers is the short form of TestFaults: one instance, whose node loses its power and its disks.
func TestInstanceRecovers(t *testing.T) {
	c := startCluster(t, machinelab.Options{Env: []string{"SPINIFEX_MACHINES_HEARTBEAT=4s"}}, "2G")
	i := launchInstance(t, c.via)
	c.clients = []*client{i.client}
	c.load(t)
	c.awaitServed(t)

	lost := c.hostOf(t, i.id)
	c.avoid(lost)
	loss := time.Now()
	c.destroy(t, lost)
	c.awaitServed(t)
	t.Log("the instance served again after", i.longestGap(loss).Round(time.Second))
	assert.NotEqual(t, lost, c.hostOf(t, i.id))
	i.assertSameAddresses(t, c.via)
	c.assertKept(t, time.Now())
}
