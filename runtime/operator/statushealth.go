package operator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/runtime/cluster"
)

// judge says what the cloud can do.
func (s *ClusterStatus) judge() {
	s.Health, s.Summary, s.Down = Well, "everything works", s.silent()
	degraded := func(format string, args ...any) {
		if s.Health == Well {
			s.Health, s.Summary = Degraded, fmt.Sprintf(format, args...)
		}
	}
	stores, works, full, stuck := s.stores()
	gone := append(slices.Clone(s.Down), stuck...)
	switch {
	case works < majority(stores):
		s.Health = Stopped
		s.Summary = fmt.Sprintf("nothing can be stored: %d of %d nodes can, and %d must; "+
			"DNS servers and networks go on with what they have; %s", works, stores, majority(stores), s.remedy(stuck))
	case len(gone) > 0 && (s.Fault != "" || s.unseen()):
		degraded("%s led streams that another node takes over within seconds, and writes wait until then; %s",
			strings.Join(gone, ", "), s.remedy(stuck))
	case s.Fault != "":
		s.Health, s.Summary = Stopped, "the streams do not answer: "+s.Fault
	case len(gone) > 0:
		degraded("everything works without %s, %s; %s", strings.Join(gone, ", "), s.enduresWith(works), s.remedy(stuck))
	}
	if damaged := s.damagedNodes(); len(damaged) > 0 {
		degraded("the store is damaged on %s: see spinifex doctor", strings.Join(damaged, ", "))
	}
	if len(full) > 0 && stores-len(full) < majority(stores) {
		degraded("nothing new is taken, the disk is full on %s; reads, deletions and leases go on: free some space there",
			strings.Join(full, ", "))
	}
	if len(full) > 0 {
		degraded("everything works, and the disk is full on %s: free some space there", strings.Join(full, ", "))
	}
	if s.unseen() {
		degraded("everything works but what is said of the streams below")
	}
}

// silent are the nodes of a cluster that do not answer. One that has joined before the cluster forms is none yet.
func (s *ClusterStatus) silent() []string {
	var down []string
	for _, n := range s.Nodes {
		if !n.Up && s.Stage != string(cluster.Alone) {
			down = append(down, n.Node)
		}
	}
	return down
}

// stores counts the nodes that have the cloud's streams and those of them that can write; full and stuck are those
// whose disk is nearly full, and that write no more. NATS servers of somebody else's count as one that works.
func (s *ClusterStatus) stores() (all, works int, full, stuck []string) {
	for _, n := range s.Nodes {
		has := n.Address != "" || s.Cluster == "" && n.Disk != nil
		if !has || s.Stage == string(cluster.Alone) && !n.Up {
			continue
		}
		all++
		switch {
		case !n.Up:
		case n.Stuck != "":
			stuck = append(stuck, n.Node)
		default:
			works++
		}
		if n.Up && n.Disk != nil && n.Disk.Full() {
			full = append(full, n.Node)
		}
	}
	if all == 0 {
		return 1, 1, full, stuck
	}
	return all, works, full, stuck
}

// remedy is what a person does about nodes that are missing.
func (s *ClusterStatus) remedy(stuck []string) string {
	var steps []string
	if len(s.Down) > 0 {
		steps = append(steps, "start "+strings.Join(s.Down, ", ")+": spinifex up")
	}
	if len(stuck) > 0 {
		steps = append(steps, "free space on the disk of "+strings.Join(stuck, ", "))
	}
	return strings.Join(steps, "; ")
}

// enduresWith says how many more nodes of those that work may be lost.
func (s *ClusterStatus) enduresWith(works int) string {
	stores, _, _, _ := s.stores()
	if spare := works - majority(stores); spare > 0 {
		return fmt.Sprintf("%d more may stop", spare)
	}
	return "and nothing can be stored when another one stops"
}

// besides leaves out what is only said because a node is down, for which there is a finding already.
func (s *ClusterStatus) besides(found []Finding) []Finding {
	return slices.DeleteFunc(found, func(f Finding) bool { return f.only(s.Down) })
}

// RefusesNew reports whether the disks are full on so many nodes that the others are no majority.
func (s *ClusterStatus) RefusesNew() bool {
	stores, works, full, _ := s.stores()
	return len(full) > 0 && works-len(full) < majority(stores)
}
