package ceph

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// maxReportAge allows for a change of the leader.
const maxReportAge = 90 * time.Second

// The values of Status.Mode.
const (
	ModeOff      = "off"
	ModeManaged  = "managed"
	ModeExternal = "external"
)

// Status describes the pool for operators.
type Status struct {
	Mode string `json:"mode"`
	// Enabled is set if new volumes are replicated, and Healthy if there are no Problems either.
	Enabled bool   `json:"enabled"`
	Healthy bool   `json:"healthy"`
	FSID    string `json:"fsid,omitzero"`
	Pool    string `json:"pool,omitzero"`
	// Generation is the number of pools that the cloud had before this one.
	Generation int `json:"generation,omitzero"`
	// KeyType is the cipher of the keys of a cluster that the cloud runs.
	KeyType  string          `json:"key_type,omitzero"`
	Rotation *RotationStatus `json:"key_rotation,omitzero"`
	// Releasing lists the nodes that still have disks of a disabled cluster.
	Releasing []string `json:"releasing,omitzero"`
	// Checked is when the following was observed.
	Checked time.Time `json:"checked,omitzero"`
	// FailureDomain is "zone" or "host".
	FailureDomain string `json:"failure_domain,omitzero"`
	// StoredBytes and AvailableBytes count one copy.
	StoredBytes    int64               `json:"stored_bytes"`
	AvailableBytes int64               `json:"available_bytes"`
	Full           bool                `json:"full"`
	Groups         Groups              `json:"placement_groups"`
	Monitors       []MonitorStatus     `json:"monitors"`
	Disks          []DiskStatus        `json:"disks"`
	Problems       []domainapi.Problem `json:"problems"`
}

// MonitorStatus describes a monitor that the cloud runs.
type MonitorStatus struct {
	Node     string `json:"node"`
	Address  string `json:"address"`
	InQuorum bool   `json:"in_quorum"`
}

// The values of DiskStatus.State.
const (
	DiskCreating = "creating"
	DiskUp       = "up"
	DiskDown     = "down"
	DiskRemoving = "removing"
	DiskUnknown  = "unknown"
)

// DiskStatus describes a disk of the cloud's own cluster.
type DiskStatus struct {
	Node      string `json:"node"`
	Path      string `json:"path"`
	OSD       int    `json:"osd"`
	State     string `json:"state"`
	SizeBytes int64  `json:"size_bytes"`
	UsedBytes int64  `json:"used_bytes"`
}

// readReport returns the leader's report, or one with an Error if there is no recent one.
func (s *Service) readReport(ctx context.Context) (*report, error) {
	seen, _, err := s.reports.Get(ctx, reportKey)
	switch {
	case errors.Is(err, kvstore.ErrNotFound):
		return &report{Error: "it has not responded yet"}, nil
	case err != nil:
		return nil, err
	case time.Since(seen.Time) > maxReportAge:
		return &report{Time: seen.Time, Error: "no daemon holds the lease " + LeaseKey}, nil
	}
	return seen, nil
}

// readFaults leaves out the faults of nodes that have left.
func (s *Service) readFaults(ctx context.Context) ([]nodeFault, error) {
	var faults []nodeFault
	for fault, err := range s.faults.List(ctx, faultPrefix) {
		if err != nil {
			return nil, err
		}
		faults = append(faults, *fault.Value)
	}
	if len(faults) == 0 {
		return nil, nil
	}
	nodes, err := s.deps.Nodes(ctx)
	return slices.DeleteFunc(faults, func(f nodeFault) bool {
		return !slices.ContainsFunc(nodes, func(n Node) bool { return n.Name == f.Node })
	}), err
}

func (s *Service) serveStatus(ctx context.Context, _ string, _ rpc.None) (Status, error) {
	status, err := s.readStatus(ctx)
	if err != nil {
		return status, err
	}
	// Read after the cluster, which is deleted in the write that lists its nodes here.
	disabled, _, err := s.readDisabled(ctx)
	if err != nil || len(disabled.releasing()) == 0 {
		return status, err
	}
	nodes, err := s.deps.Nodes(ctx)
	for _, node := range nodes {
		if !slices.Contains(disabled.releasing(), node.Name) {
			continue
		}
		status.Releasing = append(status.Releasing, node.Name)
		status.Healthy = false
		status.Problems = append(status.Problems, domainapi.Problem{
			Resource: "the disabled Ceph cluster on " + node.Name,
			Severity: domainapi.Notice,
			Detail:   "has not released its disks yet",
			Remedy:   "start " + node.Name,
		})
	}
	return status, err
}

func (s *Service) readStatus(ctx context.Context) (Status, error) {
	record, err := s.readCluster(ctx)
	if err != nil {
		return Status{}, err
	}
	faults, err := s.readFaults(ctx)
	if err != nil || record == nil {
		return newStatus(nil, nil, cephapi.State{}, nil, faults), err
	}
	state, err := cephapi.ReadState(ctx, s.bucket)
	if err != nil {
		return Status{}, err
	}
	seen, err := s.readReport(ctx)
	if err != nil {
		return Status{}, err
	}
	var nodes []Node
	if record.managed() {
		if nodes, err = s.deps.Nodes(ctx); err != nil {
			return Status{}, err
		}
	}
	status := newStatus(record, seen, state, nodes, faults)
	if record.managed() {
		if kind, err := s.keyTypeOf(record); err == nil { // the nodes report a key that does not open
			status.KeyType = kind.String()
		}
	}
	return status, nil
}

func newStatus(record *cluster, seen *report, state cephapi.State, nodes []Node, faults []nodeFault) Status {
	status := Status{
		Mode: ModeOff, Monitors: []MonitorStatus{}, Disks: []DiskStatus{}, Problems: faultProblems(faults),
	}
	if record == nil {
		return status
	}
	status.Mode = ModeExternal
	if record.managed() {
		status.Mode = ModeManaged
	}
	status.Enabled = state.Enabled
	status.Full = state.Full
	status.FSID = record.FSID
	status.Generation = record.Generation
	status.Pool = record.Pool
	status.Checked = seen.Time
	status.Rotation = newRotationStatus(record, seen)
	status.Groups = seen.Groups
	if seen.Pool != nil {
		status.FailureDomain = strings.TrimPrefix(seen.Pool.Rule, rulePrefix)
		status.StoredBytes = seen.Pool.Stored
		status.AvailableBytes = seen.Pool.Available
	}
	for _, m := range record.Monitors {
		status.Monitors = append(status.Monitors, MonitorStatus{
			Node: m.Node, Address: m.endpoint(), InQuorum: slices.Contains(seen.Quorum, m.Name),
		})
	}
	for _, d := range record.Disks {
		o := seen.OSDs[d.OSD]
		status.Disks = append(status.Disks, DiskStatus{
			Node: d.Node, Path: d.Path, OSD: d.OSD, State: diskState(d, seen), SizeBytes: o.Size, UsedBytes: o.Used,
		})
	}
	status.Problems = append(findProblems(record, seen, nodes, status), status.Problems...)
	status.Healthy = status.Enabled && !status.Full && len(status.Problems) == 0
	return status
}

func diskState(d disk, seen *report) string {
	switch o := seen.OSDs[d.OSD]; {
	case d.Removing:
		return DiskRemoving
	case !d.Formatted:
		return DiskCreating
	case seen.Error != "":
		return DiskUnknown
	case o.Up:
		return DiskUp
	case !o.Placed:
		return DiskCreating
	}
	return DiskDown
}

// reportDrain says whether volumes keep working when a drained node stops.
func (s *Service) reportDrain(ctx context.Context, node string) ([]domainapi.Remaining, error) {
	record, err := s.readCluster(ctx)
	if !record.managed() || !record.runsOn(node) {
		return nil, err
	}
	seen, err := s.readReport(ctx)
	if err != nil {
		return nil, err
	}
	return []domainapi.Remaining{drainVerdict(record, seen, node, time.Now())}, nil
}

func drainVerdict(record *cluster, seen *report, node string, now time.Time) domainapi.Remaining {
	item := domainapi.Remaining{Kind: "Ceph pool", ID: record.Pool, State: domainapi.DrainMoving}
	blocker, judged := seen.StopBlockers[node]
	switch {
	case seen.Error != "":
		item.Detail = "Ceph is unavailable: see spinifex ceph status"
	case !judged || now.Sub(seen.Time) > 2*reportInterval:
		item.Detail = "checking the copies on the other nodes"
	case blocker == "":
		item.State = domainapi.DrainRedundant
		item.Detail = "the other nodes have at least two copies"
	case len(record.storageNodes()) < copies:
		item.State = domainapi.DrainStays
		item.Detail = "replicated volumes pause while this node is down: add a disk on a third node"
	default:
		item.Detail = blocker
	}
	return item
}
