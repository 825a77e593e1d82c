package kvquorum

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testnet"
)

// The last release renews each lease separately, and has no short leases. Its nodes and this tree's take leases from
// each other during faults, with the default settings, and no two of them may ever lead at once.
func TestRollingUpgrade_OneLeaderAtATime(t *testing.T) {
	testkit.RequireFlag(t, *upgrade, "-upgrade")
	last := testkit.Must(process.ReleaseBinary(t.Context(), process.LastRelease, "fault"))(t)
	s := &site{t: t, hosts: testnet.New(t, 3), stalls: watchStalls(t)}
	s.newLeases = []string{"cloudtrail.deliver", "pipes.poll", "quota.usage", "ssm.commands", "states.delete"}
	var all []cloud.Options
	for _, host := range s.hosts {
		o := options(host)
		o.TTL = ""
		o.Binary = filepath.Join(t.TempDir(), "spinifex")
		require.NoError(t, os.Symlink(last, o.Binary))
		all = append(all, o)
	}
	s.note("the last release forms a cluster")
	s.nodes = cloud.FormOf(t, all)
	startWith := func(i int, program string) {
		require.NoError(t, os.Remove(all[i].Binary))
		require.NoError(t, os.Symlink(program, all[i].Binary))
		s.start(i)
		s.nodes[i].WaitReady()
		s.settled()
	}
	upgradeNode := func(i int) {
		s.note("%s is upgraded", s.nodes[i].Name())
		s.stop(i)
		startWith(i, binary)
	}
	pauseLeader := func(i int) event {
		s.gather(i)
		paused := s.note("%s is paused", s.nodes[i].Name())
		s.signal(i, syscall.SIGSTOP)
		s.othersLead(i)
		s.signal(i, syscall.SIGCONT)
		s.settled()
		return paused
	}

	upgradeNode(0)
	pauseLeader(0) // only nodes of the last release can take over
	s.gather(0)
	s.note("n1 is killed and rolled back")
	s.kill(0)
	startWith(0, last)
	upgradeNode(1)
	upgradeNode(2)
	oldPaused := pauseLeader(0) // only upgraded nodes can take over

	s.gather(1)
	s.note("n2 is cut off")
	s.hosts[1].Partition(s.hosts[0], s.hosts[2])
	s.othersLead(1) // both releases contend
	s.hosts[1].Heal()
	s.settled()

	s.newLeases = nil
	upgradeNode(0)
	newPaused := pauseLeader(2)
	s.gather(0)
	s.awaitSpread()
	s.note("the leases are spread")

	led := s.report(0)
	const shortLease, earliestLongTakeover = "eventbridge.route", 15 * time.Second
	assert.Greater(t, followed(t, led, oldPaused, "n1")[shortLease], earliestLongTakeover,
		"a successor waits for the holder's time to live")
	took := followed(t, led, newPaused, "n3")
	require.Contains(t, took, shortLease)
	assert.Less(t, took[shortLease], took["iam.accounts"]-5*time.Second)
}

// awaitSpread waits until no node holds more than half of the leases.
func (s *site) awaitSpread() {
	s.t.Helper()
	testkit.Eventually(s.t, 2*patience, func() (bool, string) {
		leases, fault := s.nodes[0].TryLeases()
		held := map[string]int{}
		for _, lease := range leases {
			node, _, _ := strings.Cut(lease.Holder, "/")
			held[node]++
		}
		counts := slices.Collect(maps.Values(held))
		return len(counts) == len(s.nodes) && 2*slices.Max(counts) <= len(leases), fmt.Sprint(fault, held)
	})
}
