package status

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// formedCluster returns a healthy cluster with one bucket, which has a copy on each of the first nodes.
func formedCluster(nodes, copies int) *ClusterStatus {
	s := &ClusterStatus{Cluster: "c", Stage: "formed", Declared: nodes}
	b := kvstore.BucketReport{Bucket: "b", ReplicasWanted: copies, ReplicasActual: copies}
	for i := range nodes {
		name := "n" + string(rune('1'+i))
		s.Nodes = append(s.Nodes, NodeStatus{Node: name, Address: "192.0.2.1:6222", Up: true})
		if i < copies {
			b.Copies = append(b.Copies, kvstore.Copy{Server: name, State: kvstore.Whole})
		}
	}
	s.Buckets = []kvstore.BucketReport{b}
	return s
}

// stopNodes marks nodes and their copies as offline.
func stopNodes(s *ClusterStatus, names ...string) {
	for i, n := range s.Nodes {
		if slices.Contains(names, n.Node) {
			s.Nodes[i].Up = false
			s.Buckets[0].Mark(n.Node, kvstore.Offline)
		}
	}
}

func TestCheckCanLeave(t *testing.T) {
	unchanged := func(*ClusterStatus) {}
	for name, tc := range map[string]struct {
		nodes, copies int
		change        func(s *ClusterStatus)
		wantErr       string
	}{
		"three nodes":          {3, 3, unchanged, ""},
		"leaving node is down": {3, 3, func(s *ClusterStatus) { stopNodes(s, "n1") }, ""},
		"two nodes":            {2, 2, unchanged, "a cluster needs at least two nodes"},
		"another node is down": {
			3, 3, func(s *ClusterStatus) { s.Nodes[1].Up = false },
			"without n1 only 1 of 2 nodes would be running, and writes would stop: start n2 first",
		},
		"two of five are down": {5, 5, func(s *ClusterStatus) { s.Nodes[0].Up, s.Nodes[1].Up = false, false }, ""},
		"another copy is offline": {
			4, 3, func(s *ClusterStatus) { stopNodes(s, "n2") },
			"without n1 only 1 of 2 copies of b would be complete: start n2 first",
		},
		"another node is copying": {
			3, 3, func(s *ClusterStatus) { s.Buckets[0].Mark("n3", kvstore.Copying) },
			"without n1 only 1 of 2 copies of b would be complete",
		},
		"only copy": {3, 1, unchanged, "without n1 only 0 of 0 copies of b would be complete"},
		"no quorum": {
			3, 3, func(s *ClusterStatus) { s.Fault = "no response" },
			"cannot inspect the streams: no response",
		},
		"forming":        {3, 3, func(s *ClusterStatus) { s.Stage = "forming" }, "is still forming"},
		"not formed yet": {3, 1, func(s *ClusterStatus) { s.Stage = "alone" }, ""},
		"no cluster":     {1, 1, func(s *ClusterStatus) { s.Cluster = "" }, "not in a cluster"},
	} {
		s := formedCluster(tc.nodes, tc.copies)
		tc.change(s)
		err := s.CheckCanLeave("n1")
		if tc.wantErr == "" {
			assert.NoError(t, err, name)
			continue
		}
		assert.ErrorContains(t, err, tc.wantErr, name)
	}
	err := formedCluster(3, 3).CheckCanLeave("n9")
	require.ErrorContains(t, err, `the cluster has no node "n9"; its nodes are: n1, n2, n3`)
}

func TestFindings_IncompleteReplicas(t *testing.T) {
	s := formedCluster(3, 3)
	assert.Empty(t, s.Findings())
	s.Nodes[1].copying = []string{"KV_b"}
	s.mergeReplicaStates()
	require.Error(t, s.Copying())
	found := s.Findings()
	require.Len(t, found, 1)
	assert.True(t, found[0].Fault)
	assert.Contains(t, found[0].What, "wait until n2 has finished copying b")

	s.Nodes[1].Stuck = "no space left on device"
	found = s.Findings()
	require.Len(t, found, 1, "there is nothing to wait for")
	assert.Contains(t, found[0].What,
		"the NATS server of n2 rejects writes, and resumes automatically once the cause is fixed: "+
			"no space left on device")

	s = formedCluster(2, 2)
	s.Declared = 3
	s.Buckets[0].ReplicasWanted = 3
	s.Buckets[0].ReplicasActual = 3
	found = s.Findings()
	require.Len(t, found, 2)
	assert.Contains(t, found[0].What, "the cluster has 2 of 3 declared nodes")
	assert.Contains(t, found[1].What, "fewer replicas than declared")
}
