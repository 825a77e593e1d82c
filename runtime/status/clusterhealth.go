package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

// Health is the overall state of a cloud.
type Health string

const (
	// Healthy means that the cloud is healthy.
	Healthy Health = "well"
	// Degraded means that the cloud is running, but a node, a disk or a stream has a problem.
	Degraded Health = "degraded"
	// Stopped means that the cloud cannot store anything.
	Stopped Health = "stopped"
)

// summarize sets Health, Summary and Down.
func (s *ClusterStatus) summarize() {
	s.Down = s.downNodes()
	s.Health, s.Summary = s.assess()
}

// assess returns the health of the cloud and describes its most serious problem.
func (s *ClusterStatus) assess() (Health, string) {
	stores := s.countStores()
	unavailable := slices.Concat(s.Down, stores.stuck)
	damaged := s.damagedNodes()
	wrongClock := slices.IndexFunc(s.Nodes, func(n NodeStatus) bool { return n.ClockFault != "" })
	switch {
	case stores.writable < stores.quorum():
		return Stopped, fmt.Sprintf("nothing can be stored: %d of %d nodes can write, but %d are required; "+
			"DNS servers and networks continue with their last known state; %s",
			stores.writable, stores.total, stores.quorum(), s.remedy(stores.stuck))
	case len(unavailable) > 0 && s.auditFailed():
		return Degraded, fmt.Sprintf(
			"writes to the streams led by %s are paused until another node takes over within seconds; %s",
			strings.Join(unavailable, ", "), s.remedy(stores.stuck))
	case s.Fault != "":
		return Stopped, "the streams do not respond: " + s.Fault
	case len(unavailable) > 0:
		return Degraded, fmt.Sprintf("everything works without %s, %s; %s",
			strings.Join(unavailable, ", "), stores.describeTolerance(), s.remedy(stores.stuck))
	case wrongClock >= 0:
		n := s.Nodes[wrongClock]
		return Degraded, fmt.Sprintf("%s is suspended: %s; correct the clock", n.Node, n.ClockFault)
	case len(damaged) > 0:
		return Degraded, fmt.Sprintf("the store is damaged on %s: see spinifex doctor", strings.Join(damaged, ", "))
	case len(stores.full) > 0 && stores.total-len(stores.full) < stores.quorum():
		return Degraded, fmt.Sprintf("new data is rejected because the disk is full on %s; "+
			"reads, deletions and leases still work: free some disk space", strings.Join(stores.full, ", "))
	case len(stores.full) > 0:
		return Degraded, fmt.Sprintf("everything works, but the disk is full on %s: free some disk space",
			strings.Join(stores.full, ", "))
	case s.hasBucketErrors(), slices.ContainsFunc(s.Buckets, hasNoSource):
		return Degraded, "everything works except for the streams with errors below"
	}
	return Healthy, "everything works"
}

// hasNoSource reports whether all replicas of a stream are waiting for a leader to copy from.
func hasNoSource(b kvstore.BucketReport) bool {
	return b.Leader == "" && len(b.Copies) > 0 && len(b.In(kvstore.Copying)) == len(b.Copies)
}

// downNodes returns the members that do not respond. Nodes that have joined do not count until the cluster forms.
func (s *ClusterStatus) downNodes() []string {
	var down []string
	for _, n := range s.Nodes {
		if !n.Up && s.Stage != string(cluster.Alone) {
			down = append(down, n.Node)
		}
	}
	return down
}

// storeCounts summarizes the nodes that store the cloud's streams.
type storeCounts struct {
	total    int
	writable int
	withRoom int      // writable nodes whose disk is not full
	full     []string // nodes whose disk is nearly full
	stuck    []string // nodes whose NATS server rejects writes
}

// majority returns the size of a quorum of n nodes.
func majority(n int) int { return n/2 + 1 }

func (c storeCounts) quorum() int { return majority(c.total) }

// describeTolerance says how many more of the writable nodes may fail.
func (c storeCounts) describeTolerance() string {
	if spare := c.writable - c.quorum(); spare > 0 {
		return fmt.Sprintf("and %d more can fail", spare)
	}
	return "but writes will stop if another node fails"
}

// countStores counts the nodes that store the cloud's streams. External NATS servers count as one writable node.
func (s *ClusterStatus) countStores() storeCounts {
	var counts storeCounts
	for _, n := range s.Nodes {
		hasStore := n.Address != "" || (s.Cluster == "" && n.Disk != nil)
		waitingToForm := s.Stage == string(cluster.Alone) && !n.Up
		if !hasStore || waitingToForm {
			continue
		}
		counts.total++
		if !n.Up {
			continue
		}
		if n.Stuck != "" {
			counts.stuck = append(counts.stuck, n.Node)
		} else {
			counts.writable++
		}
		if n.Disk != nil && n.Disk.Full() {
			counts.full = append(counts.full, n.Node)
		} else if n.Stuck == "" {
			counts.withRoom++
		}
	}
	if counts.total == 0 {
		return storeCounts{total: 1, writable: 1, withRoom: 1}
	}
	return counts
}

// remedy tells the operator what to do about nodes that are down or stuck.
func (s *ClusterStatus) remedy(stuck []string) string {
	var steps []string
	if len(s.Down) > 0 {
		steps = append(steps, "start "+strings.Join(s.Down, ", ")+": spinifex up")
	}
	full := slices.Clone(stuck)
	for _, n := range s.Nodes {
		if n.Up && n.Disk != nil && n.Disk.StorePaused {
			full = slices.DeleteFunc(full, func(name string) bool { return name == n.Node })
			steps = append(steps, "check the slow disk of "+n.Node)
		}
	}
	if len(full) > 0 {
		steps = append(steps, "free space on the disk of "+strings.Join(full, ", "))
	}
	return strings.Join(steps, "; ")
}

// RejectsNewData reports whether so many disks are full that the remaining writable nodes are not a majority.
func (s *ClusterStatus) RejectsNewData() bool {
	stores := s.countStores()
	return len(stores.full) > 0 && stores.withRoom < stores.quorum()
}

// IncludeSlowNodes counts the members that missed the survey as up if their NATS server is connected, with the disks
// that they had in the previous status. An overloaded node responds late, but still stores data. Down is not changed.
func (s *ClusterStatus) IncludeSlowNodes(previous *ClusterStatus, connected []string) {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Up || !slices.Contains(connected, n.Node) {
			continue
		}
		n.Up = true
		for _, last := range previous.Nodes {
			if last.Node == n.Node {
				n.Disk = last.Disk
				n.Stuck = last.Stuck
			}
		}
	}
}
