package status

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

func TestSlowDisk_NeedsAFasterMajority(t *testing.T) {
	cluster := func(seconds ...float64) *ClusterStatus {
		s := &ClusterStatus{}
		for i, latency := range seconds {
			disk := &node.Disk{SyncSeconds: latency}
			s.Nodes = append(s.Nodes, NodeStatus{Node: fmt.Sprint("n", i+1), Up: true, Disk: disk})
		}
		return s
	}
	firstIsSlow := func(s *ClusterStatus) bool { return s.IsSlowDisk("n1", *s.Nodes[0].Disk) }
	assert.True(t, firstIsSlow(cluster(0.3, 0.3, 0.01, 0.01, 0.01)))
	assert.False(t, firstIsSlow(cluster(0.3, 0.1, 0.01)), "every majority has a slow disk")
	assert.False(t, firstIsSlow(cluster(0.05, 0.001, 0.001)), "fast enough")
	assert.False(t, firstIsSlow(cluster(0.3, 0, 0.01)), "a node that measures nothing")
	assert.False(t, firstIsSlow(cluster(0.3)))

	s := cluster(0.3, 0.01, 0.01)
	assert.Contains(t, fmt.Sprint(s.Findings()), "the disk of n1 is slow: a synced write takes 300 ms")
	s.Nodes[2].Up = false
	assert.False(t, firstIsSlow(s))
}

func members(count int) *ClusterStatus {
	s := &ClusterStatus{Cluster: "c"}
	for i := range count {
		n := NodeStatus{Node: fmt.Sprint("n", i+1), Address: "route", Up: true, Disk: &node.Disk{}}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}

func TestCanSpareStore_NeedsAllOtherMembers(t *testing.T) {
	assert.True(t, members(3).CanSpareStore("n1"))
	assert.False(t, members(2).CanSpareStore("n1"))
	late := members(3)
	late.Down = []string{"n2"}
	assert.False(t, late.CanSpareStore("n1"), "a node that is up only according to IncludeSlowNodes")
	for name, impair := range map[string]func(*NodeStatus){
		"down":        func(n *NodeStatus) { n.Up = false },
		"no response": func(n *NodeStatus) { n.Disk = nil },
		"stuck":       func(n *NodeStatus) { n.Stuck = "its disk is too slow" },
		"full":        func(n *NodeStatus) { n.Disk = &node.Disk{Size: 100, Reserve: 10} },
		"rebuilding":  func(n *NodeStatus) { n.Damage = []storecheck.Report{{State: storecheck.Rebuilding}} },
		"drained":     func(n *NodeStatus) { n.Drained = true },
		"wrong clock": func(n *NodeStatus) { n.ClockFault = "ahead" },
	} {
		s := members(7)
		impair(&s.Nodes[6])
		assert.False(t, s.CanSpareStore("n1"), name)
		assert.True(t, s.CanSpareStore("n7"), name)
	}
}

func TestCanPauseStore_AllowsOneOfSeveralStalledMembers(t *testing.T) {
	s := members(5)
	for i, seconds := range []float64{0.5, 2, 0.01, 3, 0.01} {
		s.Nodes[i].Disk.SyncSeconds = seconds
	}
	assert.False(t, s.IsStalledDisk("n1", *s.Nodes[0].Disk))
	assert.True(t, s.CanPauseStore("n4"), "n2 is not five times as slow as a majority, and so will not pause")

	s.Nodes[0].Disk.SyncSeconds = 0.01
	assert.True(t, s.CanPauseStore("n2"))
	assert.False(t, s.CanPauseStore("n4"))

	s.Nodes[3].Stuck = "its disk is too slow"
	assert.False(t, s.CanPauseStore("n2"), "n4 has paused earlier")
	assert.True(t, s.CanSpareStore("n4"), "and stays paused")
}

func TestPausedStore_IsReportedAsSlowDisk(t *testing.T) {
	s := members(3)
	s.Nodes[0].Stuck = "its disk is too slow"
	s.Nodes[0].Disk.StorePaused = true
	s.summarize()
	assert.Equal(t, Degraded, s.Health)
	assert.Contains(t, s.Summary, "check the slow disk of n1")
	assert.NotContains(t, s.Summary, "free space")
	assert.Contains(t, fmt.Sprint(s.Findings()), "iostat")
}
