package kvquorum

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testnet"
)

// TestNodesOfAnEarlierReleaseKeepTheirTimers upgrades a cluster whose NATS servers have NATS's own timers, node by node. A leader
// of the earlier release shows too seldom that it lives; who has the new timers takes over once, and that is all.
func TestNodesOfAnEarlierReleaseKeepTheirTimers(t *testing.T) {
	s := &site{t: t, hosts: testnet.New(t, 3), stalls: watchStalls(t)}
	var all []cloud.Options
	for _, host := range s.hosts {
		o := options(host)
		o.Env = []string{"SPINIFEX_FAULT=nats.own-timers=on"}
		all = append(all, o)
	}
	s.nodes = cloud.FormOf(t, all)
	s.settled()
	c := s.client()
	stop := c.run(t.Context())
	for _, n := range s.nodes {
		before := s.elections()
		n.Stop()
		n.Start("SPINIFEX_FAULT=")
		n.WaitReady()
		s.settled()
		upgraded := s.note("%s is upgraded, %d elections", n.Name(), s.elections()-before)
		s.waitFor(5*time.Second, upgraded.at) // for those that take over
		before = s.elections()
		quiet := s.note("%d elections after that", before)
		s.waitFor(10*time.Second, quiet.at)
		assert.LessOrEqual(t, s.elections()-before, 3, "%s and the others do not agree on who leads", n.Name())
		for range 10 { // an operator asks once, so each answer must be right
			r := n.Spinifex("bucket", "audit")
			assert.Zero(t, r.Status, "%s%s", r.Stdout, r.Stderr)
			assert.NotContains(t, r.Stdout, "copying")
		}
	}
	stop()
	t.Logf("%d changes acknowledged, %d failed, the slowest answer took %.2f s", len(c.acknowledged), len(c.failed), c.slowest.Seconds())
	assert.Empty(t, c.failed, "after the SDK's retries")
	assert.Empty(t, c.lost(t))
}
