package ceph

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const (
	// failoverGrace covers an election and the peering after it, and restartGrace the restart of a node.
	failoverGrace = time.Minute
	restartGrace  = 2 * time.Minute
	// rotationGrace covers the restarts of all nodes' disks in turn.
	rotationGrace = 30 * time.Minute
	// maxBlocklist is the number of fenced clients from which Ceph's maps become needlessly large.
	maxBlocklist = 1000

	remedyStatus = "spinifex ceph status"
	remedySpace  = "delete volumes, or add a disk on every node: spinifex ceph add-disk"
)

func (s *Service) findHealthProblems(ctx context.Context) ([]domainapi.Problem, error) {
	status, err := s.serveStatus(ctx, "", rpc.None{})
	return status.Problems, err
}

func faultProblems(faults []nodeFault) []domainapi.Problem {
	problems := []domainapi.Problem{}
	for _, f := range faults {
		problems = append(problems, domainapi.Problem{
			Resource: "Ceph on " + f.Node,
			Severity: domainapi.Warning,
			Detail:   "has an error: " + f.Error,
			Remedy:   "journalctl -u spinifex, on " + f.Node,
			Grace:    failoverGrace,
		})
	}
	return problems
}

// problemList collects problems. Each has its own resource, by which the health monitor tracks its grace period.
type problemList []domainapi.Problem

func (l *problemList) add(severity domainapi.Severity, grace time.Duration, resource, detail, remedy string) {
	*l = append(*l, domainapi.Problem{
		Resource: resource, Severity: severity, Detail: detail, Remedy: remedy, Grace: grace,
	})
}

func findProblems(record *cluster, seen *report, nodes []Node, status Status) []domainapi.Problem {
	problems := problemList{}
	if seen.Error != "" {
		problems.add(domainapi.Critical, failoverGrace, "Ceph", "is unavailable: "+seen.Error,
			"start a majority of the monitors' nodes, and check that TCP port 3300 is open between the nodes")
		return problems
	}
	problems.addPool(record, seen, status)
	if seen.Blocklist > maxBlocklist {
		problems.add(domainapi.Warning, 0, "Ceph's blocklist", fmt.Sprintf("has %d entries", seen.Blocklist),
			"remove old ones: see docs/services/volumes.md#fencing")
	}
	if record.managed() {
		problems.addMonitors(record, seen, nodes)
		problems.addDaemons(record, seen, status)
		problems.addRotation(status.Rotation)
		problems.addChecks(seen, status.Rotation)
	}
	return problems
}

func (l *problemList) addPool(record *cluster, seen *report, status Status) {
	name := "Ceph pool " + record.Pool
	groups := seen.Groups
	switch {
	case !status.Enabled:
		l.add(domainapi.Warning, restartGrace, name, "is still being created",
			remedyStatus+"; to start over, spinifex ceph disable")
		return
	case seen.Pool == nil:
		l.add(domainapi.Critical, 0, name, "does not exist", "restore a backup")
		return
	case !groups.AllActive():
		detail := fmt.Sprintf("has %d of %d placement groups that serve no reads or writes",
			groups.Total-groups.Active, groups.Total)
		l.add(domainapi.Critical, failoverGrace, name, detail, "start the nodes whose disks are down: "+remedyStatus)
	case groups.Degraded > 0:
		detail := fmt.Sprintf("is missing a copy in %d of %d placement groups", groups.Degraded, groups.Total)
		l.add(domainapi.Warning, restartGrace, name, detail, remedyStatus)
	case !groups.allClean():
		detail := fmt.Sprintf("is moving %d of %d placement groups", groups.Total-groups.Clean, groups.Total)
		l.add(domainapi.Notice, 0, name, detail, remedyStatus)
	}
	remedy := remedySpace
	if !record.managed() {
		remedy = "delete volumes, or give the pool more space"
	}
	if seen.Pool.Full {
		l.add(domainapi.Critical, 0, "the storage of "+name, "is full: writes to replicated volumes wait", remedy)
	} else if seen.Pool.NearFull {
		l.add(domainapi.Warning, 0, "the storage of "+name, "is nearly full", remedy)
	}
}

func (l *problemList) addMonitors(record *cluster, seen *report, nodes []Node) {
	if count := len(record.storageNodes()); count < copies {
		l.add(domainapi.Warning, 0, "Ceph's disks", fmt.Sprintf("are on only %d nodes", count),
			"spinifex ceph add-disk --osd NODE=PATH")
	} else if len(record.Monitors) < copies {
		l.add(domainapi.Warning, restartGrace, "Ceph's monitors", "are fewer than three", remedyStatus)
	}
	for _, m := range record.Monitors {
		name := "Ceph's monitor on " + m.Node
		switch {
		case m.Obsolete || !slices.ContainsFunc(nodes, func(n Node) bool { return n.Name == m.Node }):
			// The last report can still have it in the quorum, but stopping another node is not safe yet.
			l.add(domainapi.Warning, restartGrace, name, "is being removed",
				"keep the other monitors' nodes running: "+remedyStatus)
		case !slices.Contains(seen.Quorum, m.Name):
			l.add(domainapi.Warning, restartGrace, name, "is not in the quorum", "start or replace "+m.Node)
		}
	}
}

func (l *problemList) addDaemons(record *cluster, seen *report, status Status) {
	if !seen.Manager {
		l.add(domainapi.Warning, failoverGrace, "Ceph's manager", "is not running, so usage is out of date",
			remedyStatus)
	}
	for _, d := range status.Disks {
		name := fmt.Sprintf("Ceph disk %s on %s (%s)", d.Path, d.Node, osdName(d.OSD))
		switch d.State {
		case DiskDown:
			remedy := fmt.Sprintf("start the node, or if the disk is broken: spinifex ceph remove-disk %s=%s",
				d.Node, d.Path)
			l.add(domainapi.Warning, restartGrace, name, "is down", remedy)
		case DiskCreating:
			l.add(domainapi.Warning, restartGrace, name, "has not started yet", remedyStatus)
		case DiskRemoving:
			l.add(domainapi.Notice, 0, name, "is being removed", remedyStatus)
		}
	}
}

func (l *problemList) addRotation(r *RotationStatus) {
	const name = "the rotation of Ceph's keys"
	switch {
	case r == nil:
	case len(r.OldKeyHolders) > 0:
		l.add(domainapi.Notice, 0, "Ceph's old key", "stays valid for "+strings.Join(r.OldKeyHolders, ", "),
			"stop and start their instances or databases, or detach the volumes")
	case len(r.Nodes) > 0:
		l.add(domainapi.Warning, rotationGrace, name, "waits for "+strings.Join(r.Nodes, ", "),
			"start all monitors and disks, and uncordon drained nodes: "+remedyStatus)
	default:
		l.add(domainapi.Warning, rotationGrace, name, "waits until it can remove the old keys",
			"start all monitors and disks: "+remedyStatus)
	}
}

// measure registers the gauges, which only the holder of the lease reports.
func (s *Service) measure(meter metric.Meter) error {
	var failures error
	var all []metric.Observable
	gauge := func(name, description string) metric.Int64ObservableGauge {
		g, err := meter.Int64ObservableGauge(name, metric.WithDescription(description))
		failures = errors.Join(failures, err)
		all = append(all, g)
		return g
	}
	up := gauge("spinifex.ceph.up", "1 while Ceph's monitors respond")
	stored := gauge("spinifex.ceph.stored_bytes", "Data in the pool, counted once")
	available := gauge("spinifex.ceph.available_bytes", "Data that still fits into the pool, counted once")
	groups := gauge("spinifex.ceph.placement_groups", "Placement groups that are clean, degraded or inactive")
	osdsDown := gauge("spinifex.ceph.osds_down", "OSDs of the cloud's own cluster that are down")
	if failures != nil {
		return failures
	}
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		seen := s.latest.Load()
		if seen == nil {
			return nil
		}
		if seen.Error != "" {
			o.ObserveInt64(up, 0)
			return nil
		}
		o.ObserveInt64(up, 1)
		if seen.Pool != nil {
			o.ObserveInt64(stored, seen.Pool.Stored)
			o.ObserveInt64(available, seen.Pool.Available)
		}
		for state, count := range map[string]int{
			"clean":    seen.Groups.Clean,
			"degraded": seen.Groups.Degraded,
			"inactive": seen.Groups.Total - seen.Groups.Active,
		} {
			o.ObserveInt64(groups, int64(count), metric.WithAttributes(attribute.String("state", state)))
		}
		var down int64
		for _, osd := range seen.OSDs {
			if !osd.Up {
				down++
			}
		}
		o.ObserveInt64(osdsDown, down)
		return nil
	}, all...)
	return err
}
