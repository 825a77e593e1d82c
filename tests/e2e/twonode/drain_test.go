package twonode

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestADrainedNodeLeadsNothingAndServes drains a node, over a restart and while no other node runs.
func TestADrainedNodeLeadsNothingAndServes(t *testing.T) {
	p := startPair(t, cloud.Options{Binary: binary, TTL: ttl.String()})
	n1, n2 := p.nodes[0], p.nodes[1]
	r := n2.Spinifex("node", "drain", "n1")
	require.Equal(t, 0, r.Status, r.Stderr)
	assert.Contains(t, r.Stdout, "n1 is drained")
	for key, role := range cloud.LeaseKeys() {
		assert.Truef(t, leads(n2.Leases(), n2, key), "%s by n2/%s", key, role)
	}
	r = n2.Spinifex("locks", "transfer", "dns.reconcile", "--to", "n1")
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stderr, "n1/daemon is not a candidate")
	assert.Contains(t, n2.Spinifex("locks", "doctor").Stdout, "spinifex node uncordon n1")

	r = n2.Spinifex("node", "drain", "n2")
	assert.Equal(t, 1, r.Status)
	assert.Regexp(t, `no other node can take .*dns\.reconcile`, r.Stderr)
	r = n2.Spinifex("node", "drain", "n3")
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stderr, `no node "n3"; known nodes: n1, n2`)

	n1.Stop()
	n1.Start()
	n1.WaitReady()
	n2.Stop()
	stopped := time.Now()
	n1.Decode(nil, "route53", "create-hosted-zone", "--name", "drained.test", "--caller-reference", "1")
	testkit.Eventually(t, 5*ttl, func() (bool, string) { // longer than a lease lives
		leases := n1.Leases()
		require.Empty(t, leases, "nobody may lead")
		return time.Since(stopped) > 2*ttl, "waiting for twice T"
	})

	r = n1.Spinifex("node", "uncordon", "n1")
	require.Equal(t, 0, r.Status, r.Stderr)
	waitLeadsAll(t, n1, takeOver)
	assert.True(t, strings.Contains(n1.Spinifex("node", "uncordon", "n1").Stdout, "was not drained"))
}
