package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/status/finding"
)

// maxClockOffset is the largest clock difference that the doctor accepts without a warning.
const maxClockOffset = time.Second

// Findings returns the doctor's findings about the nodes and the streams.
func (s *ClusterStatus) Findings() []finding.Finding {
	var found []finding.Finding
	for _, n := range s.Nodes {
		switch {
		case n.Up:
			found = append(found, n.findings()...)
			found = append(found, s.slowDiskFindings(n)...)
			found = append(found, n.neighborFindings()...)
			found = append(found, n.auditFindings...)
			found = append(found, n.roleCertificateFindings()...)
		case s.Stage == string(cluster.Alone):
			found = append(found, finding.Faultf(finding.RemedyStart,
				"%s has joined, but is not running or is waiting for all %d nodes to start", n.Node, s.Declared))
		}
	}
	return slices.Concat(found, s.downFindings(), s.clusterFindings(), s.damageFindings(), s.replicaFindings())
}

// findings checks the disk usage, the clock and the certificate of a running node.
func (n *NodeStatus) findings() []finding.Finding {
	var found []finding.Finding
	if n.Disk != nil && n.Disk.Filling() && !n.Disk.Full() && n.Stuck == "" {
		found = append(found, finding.Warningf(finding.RemedyDisk,
			"the disk of %s is %.0f %% full: uploads and heavy writers are stopped before it fills up",
			n.Node, 100*n.Disk.Used()))
	}
	const remedyClock = "chronyc makestep"
	switch offset := time.Duration(n.ClockOffsetMS) * time.Millisecond; {
	case n.ClockFault != "":
		found = append(found, finding.Faultf(remedyClock,
			"%s holds no leases and expires nothing: %s", n.Node, n.ClockFault))
	case offset.Abs() > cloudtime.Tolerance: // a node of an earlier release does not notice
		found = append(found, finding.Faultf(remedyClock,
			"the clock of %s differs from the other nodes by %s", n.Node, offset))
	case offset.Abs() > maxClockOffset:
		found = append(found, finding.Warningf(remedyClock,
			"the clock of %s differs from the other nodes by %s", n.Node, offset))
	}
	if hold := n.expiryHold; hold.Active() {
		found = append(found, finding.Warningf("timedatectl set-ntp true",
			"the clock of %s is not synchronized and has jumped %s ahead, as after a downtime: check the date; "+
				"older data expires that much later until the clock is synchronized, or until %s",
			n.Node, hold.Gap.Round(time.Minute), hold.Until.Format(time.RFC3339)))
	}
	if !n.CertificateExpires.IsZero() && CertificateOverdue(n.CertificateExpires) {
		found = append(found, finding.Faultf(finding.RemedyStart,
			"the certificate of %s expires at %s and has not been renewed",
			n.Node, n.CertificateExpires.Format(time.RFC3339)))
	}
	return found
}

// downFindings reports the nodes that are down: together if the quorum is lost, otherwise one by one.
func (s *ClusterStatus) downFindings() []finding.Finding {
	down := s.downNodes()
	if stores := s.countStores(); len(down) > 0 && stores.writable < stores.quorum() {
		return []finding.Finding{finding.Faultf(finding.RemedyStart,
			"nodes %s do not respond, and nothing can be stored without a majority: "+
				"run spinifex doctor there, in case only this node is disconnected, or start them "+
				"(a node that is starting responds only once a majority is running); "+
				"if they are lost for good, stop this node and run spinifex cluster recover",
			strings.Join(down, ", "))}
	}
	var found []finding.Finding
	for _, name := range down {
		found = append(found, finding.Faultf(finding.RemedyStart,
			"node %s does not respond: start it or replace it", name))
	}
	return found
}

// clusterFindings reports problems of the cluster as a whole.
func (s *ClusterStatus) clusterFindings() []finding.Finding {
	var up int
	var drained, versions []string
	for _, n := range s.Nodes {
		if !n.Up {
			continue
		}
		up++
		versions = append(versions, n.Version)
		if n.Drained {
			drained = append(drained, n.Node)
		}
	}
	slices.Sort(versions)
	versions = slices.Compact(versions)

	var found []finding.Finding
	if up > 0 && len(drained) == up {
		found = append(found, finding.Faultf("spinifex node uncordon "+drained[0],
			"every running node is drained, so no work that needs a leader is done"))
	}
	if s.recovered && s.Stage == string(cluster.Alone) {
		found = append(found, finding.Warningf("spinifex cluster token",
			"the cloud was recovered on this node, and has one copy of its data until %d nodes run", s.Declared))
	} else if s.Cluster != "" && len(s.Nodes) < s.Declared {
		found = append(found, finding.Faultf("spinifex cluster token",
			"the cluster has %d of %d declared nodes: add another node; until then, %s",
			len(s.Nodes), s.Declared, describeFailureTolerance(len(s.Nodes))))
	}
	if len(versions) > 1 {
		found = append(found, finding.Warningf("spinifex version",
			"the nodes run different versions: %s", strings.Join(versions, ", ")))
	}
	if s.Fault != "" && len(s.downNodes()) == 0 {
		found = append(found, finding.Faultf(finding.RemedyStatus,
			"cannot inspect the streams (%d of %d nodes are up): %s",
			up, max(len(s.Nodes), s.Declared), s.Fault))
	}
	return found
}

// describeFailureTolerance says how many failures a cluster of the given size survives.
func describeFailureTolerance(nodes int) string {
	if spare := nodes - majority(nodes); spare > 0 {
		return fmt.Sprintf("%d can be down at a time", spare)
	}
	return "the failure of any node stops the cloud"
}

// replicaFindings reports streams that could not be audited, full disks, and missing or incomplete replicas.
func (s *ClusterStatus) replicaFindings() []finding.Finding {
	var underReplicated []string
	failed := map[string][]string{}  // buckets by error
	copying := map[string][]string{} // buckets by server
	offline := map[string][]string{} // buckets by server
	for _, b := range s.Buckets {
		switch {
		case b.Error != "":
			failed[b.Error] = append(failed[b.Error], b.Bucket)
		case hasNoSource(b):
			const reason = "there is no leader, and no replica is known to be complete"
			failed[reason] = append(failed[reason], b.Bucket)
			continue
		case b.ReplicasActual < b.ReplicasWanted:
			underReplicated = append(underReplicated, b.Bucket)
		case len(b.Copies) > 0 && len(b.Copies) < b.ReplicasWanted: // a server was removed and not replaced
			underReplicated = append(underReplicated, b.Bucket)
		}
		for _, server := range b.In(kvstore.Copying) {
			copying[server] = append(copying[server], b.Bucket)
		}
		for _, server := range b.In(kvstore.Offline) {
			offline[server] = append(offline[server], b.Bucket)
		}
	}
	for _, name := range s.downNodes() {
		delete(offline, name) // the node has a finding of its own
		clear(failed)         // the streams that it led are about to elect new leaders
	}

	var found []finding.Finding
	for _, n := range s.Nodes {
		switch {
		case n.Stuck != "":
			remedy := finding.RemedyDisk
			if n.Disk != nil && n.Disk.StorePaused {
				remedy = remedySlowDisk
			}
			found = append(found, finding.Faultf(remedy,
				"the NATS server of %s rejects writes, and resumes automatically once the cause is fixed: %s",
				n.Node, n.Stuck))
			delete(copying, n.Node)
			delete(offline, n.Node)
		case n.Disk != nil && n.Disk.Full():
			found = append(found, finding.Faultf(finding.RemedyDisk,
				"the disk of %s is full: free some space; new data is rejected once half of the nodes are full",
				n.Node))
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(failed)) {
		found = append(found, finding.Faultf(finding.RemedyAudit,
			"cannot inspect %s: %s", strings.Join(failed[reason], ", "), reason))
	}
	if len(underReplicated) > 0 {
		found = append(found, finding.Faultf(finding.RemedyStart,
			"these buckets have fewer replicas than declared, and are repaired once enough nodes are up: %s",
			strings.Join(underReplicated, ", ")))
	}
	for _, server := range slices.Sorted(maps.Keys(copying)) {
		found = append(found, finding.Faultf(finding.RemedyAudit,
			"wait until %s has finished copying %s: if another node fails now, data may be lost or unavailable",
			server, strings.Join(copying[server], ", ")))
	}
	for _, server := range slices.Sorted(maps.Keys(offline)) {
		found = append(found, finding.Faultf(finding.RemedyStart,
			"the replicas on %s are offline; start or replace that node: %s",
			server, strings.Join(offline[server], ", ")))
	}
	return found
}
