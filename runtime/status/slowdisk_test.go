package status

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/runtime/node"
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
