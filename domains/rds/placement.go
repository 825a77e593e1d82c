package rds

import (
	"cmp"
	"math"
	"slices"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// This file chooses the servers' zones. It does no I/O.

// nodeList is the cloud's nodes.
type nodeList []machinesapi.Node

// spansZones reports whether zones are failure domains. If all nodes are in one zone, zones are only names.
func (nodes nodeList) spansZones() bool {
	zones := map[string]bool{}
	for _, n := range nodes {
		if n.Zone != "" {
			zones[n.Zone] = true
		}
	}
	return len(zones) > 1
}

func takesMachines(n machinesapi.Node) bool {
	return !n.Draining && !n.Unreachable && n.Capacity.Memory > 0
}

// load returns the share of memory that is reserved on a zone's emptiest node, or infinity if none takes machines.
func (nodes nodeList) load(zone string) float64 {
	least := math.Inf(1)
	for _, n := range nodes {
		if n.Zone == zone && takesMachines(n) {
			least = min(least, float64(n.Reserved.Memory)/float64(n.Capacity.Memory))
		}
	}
	return least
}

// rankSubnets returns the subnets best first: in zones with a usable node, away from those servers, least loaded.
func (nodes nodeList) rankSubnets(subnets []subnet, avoid []*server) []subnet {
	if !nodes.spansZones() {
		return subnets
	}
	neighbors := func(zone string) int {
		if math.IsInf(nodes.load(zone), 1) {
			return math.MaxInt
		}
		n := 0
		for _, s := range avoid {
			if s.zone() == zone {
				n++
			}
		}
		return n
	}
	return slices.SortedStableFunc(slices.Values(subnets), func(a, b subnet) int {
		byNeighbors := cmp.Compare(neighbors(a.Zone), neighbors(b.Zone))
		return cmp.Or(byNeighbors, cmp.Compare(nodes.load(a.Zone), nodes.load(b.Zone)))
	})
}

// hasRoomElsewhere reports whether a node other than the machine's own could take it.
func (nodes nodeList) hasRoomElsewhere(m *machinesapi.Machine) bool {
	need := m.Spec.Resources
	return slices.ContainsFunc(nodes, func(n machinesapi.Node) bool {
		memory := min(n.Capacity.Memory-n.Reserved.Memory, n.Largest.Memory)
		cpu := min(n.Capacity.MilliCPU-n.Reserved.MilliCPU, n.Largest.MilliCPU)
		return n.Name != m.Node && takesMachines(n) && need.Memory <= memory && need.MilliCPU <= cpu
	})
}

// zone returns the zone in which a server runs.
func (s *server) zone() string { return cmp.Or(s.NodeZone, s.Subnet.Zone) }

func (d *database) inRequestedZone(s *server) bool {
	return !d.MultiAZ && d.instanceOf(s).Zone == s.Subnet.Zone
}

// learnZone records that a server runs outside the zone of its subnet, or no longer does.
func (p *plan) learnZone(s *server) {
	actual := value(p.seen[s.Name].machine).Zone
	if actual == "" {
		return
	}
	if actual == s.Subnet.Zone || !p.nodes.spansZones() {
		actual = ""
	}
	if actual != "" && actual != s.NodeZone {
		p.note(p.instance(s.Instance), "notification", "A server with a subnet in %s runs in the zone %s",
			s.Subnet.Zone, actual)
	}
	s.NodeZone = actual
}

// placementOf returns where a server's machine should run.
func (d *database) placementOf(s *server, seen observations) machinesapi.Placement {
	placement := machinesapi.Placement{Strategy: machinesapi.Spread, Group: "rds-" + d.Lineage, Zone: s.Subnet.Zone}
	// The zone would outweigh the group, and put two servers on a zone's only node.
	for _, other := range d.live() {
		zone := cmp.Or(value(seen[other.Name].machine).Zone, other.zone())
		if other != s && other.Release == s.Release && zone == s.Subnet.Zone && !d.inRequestedZone(s) {
			placement.Zone = ""
		}
	}
	// An evacuation must not shut down a primary that a switchover can move in less time.
	switchesOver := s.Name == d.Primary && d.Promotable || s.Name == d.Former
	bothDown := value(seen[s.Name].machine).Unreachable && !seen[d.Sync].Serving
	placement.Recover = !switchesOver || bothDown
	return placement
}

// replicatesItself reports whether several servers have the data, so that a new volume need not be replicated.
func (d *database) replicatesItself() bool { return d.MultiAZ || len(d.Instances) > 1 }

// shouldMove reports whether a server is a standby that shares its primary's node, although another has room.
func (d *database) shouldMove(s *server, seen observations, nodes nodeList) bool {
	m, primary := seen[s.Name].machine, seen[d.Primary].machine
	if m == nil || primary == nil || s.Name != d.Sync || !d.MultiAZ || d.Status != available {
		return false
	}
	// A machine has a zone once every node can move machines.
	return m.Zone != "" && m.Node == primary.Node && !m.Moving && !m.Unreachable && nodes.hasRoomElsewhere(m)
}
