package status

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/netdriver/neighbor"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status/finding"
	"github.com/mulgadc/spinifex/runtime/status/survey"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

const (
	// auditTimeout bounds the audit of the streams, which never respond without a quorum.
	auditTimeout = 5 * time.Second
	// nodeDownGrace is how much longer the audit may take once the survey has shown that a node is down.
	nodeDownGrace = 250 * time.Millisecond
)

// NodeStatus is the status of one node.
type NodeStatus struct {
	Node string `json:"node"`
	// Address is where the other nodes reach its NATS server; empty without a cluster.
	Address string   `json:"address,omitempty"`
	Up      bool     `json:"up"`
	Drained bool     `json:"drained"`
	Roles   []string `json:"roles"`
	Version string   `json:"version"`
	// Leads is the number of streams that the node leads.
	Leads int `json:"leads"`
	// ClockOffsetMS is how far the node's clock is ahead of the median of all nodes.
	ClockOffsetMS      int64     `json:"clock_offset_ms"`
	CertificateExpires time.Time `json:"certificate_expires,omitzero"`
	// ClockFault says why the node does not trust its clock, and so holds no leases.
	ClockFault string `json:"clock_fault,omitempty"`
	// Stuck is the reason why the node's NATS server rejects writes, usually a full disk.
	Stuck string `json:"stuck,omitempty"`
	// Disk is the disk of the node's NATS server.
	Disk *node.Disk `json:"disk,omitempty"`
	// Damage lists the node's copies of streams that are or were damaged.
	Damage []storecheck.Report `json:"damage,omitempty"`
	// Gateway and DNS are the listen addresses of those roles.
	Gateway string `json:"-"`
	DNS     string `json:"-"`

	copying        []string // streams that the node has not finished copying
	neighborLimits neighbor.Limits
	auditFindings  []finding.Finding
	expiryHold     cloudtime.Hold
	// roleCertificates has each role's certificate on a host without a NATS server.
	roleCertificates map[string]cluster.RoleCertificateStatus
}

// ClusterStatus is the status of a cloud's nodes and streams.
type ClusterStatus struct {
	// Cluster is the cluster's ID and Stage its stage of formation; both are empty without a cluster.
	Cluster string `json:"cluster,omitempty"`
	Stage   string `json:"stage,omitempty"`
	// Declared is the intended number of nodes, or 0 if none was declared.
	Declared int          `json:"declared"`
	Nodes    []NodeStatus `json:"nodes"`
	// Buckets has the leader, replicas and lag of each stream.
	Buckets []kvstore.BucketReport `json:"buckets"`
	// Fault is the reason why the buckets could not be audited, usually a lost quorum.
	Fault string `json:"fault,omitempty"`
	// Health is the overall state. Summary explains it in a sentence that includes the remedy.
	Health  Health `json:"health"`
	Summary string `json:"summary"`
	// Paused is set from "spinifex restore --paused" until "spinifex resume".
	Paused bool `json:"paused,omitzero"`
	// Down lists the nodes that do not respond.
	Down []string `json:"down,omitempty"`

	recovered      bool
	healthCheckers []survey.ProcessInfo
}

// InspectCluster audits the streams and then surveys all processes for half a second. Nodes that do not respond are
// listed if this node knows them as members.
func InspectCluster(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (*ClusterStatus, error) {
	size, err := cluster.DeclaredSize(cfg)
	if err != nil {
		return nil, err
	}
	var state *cluster.State
	if cfg.NATS.URL == "" {
		state, err = cluster.ReadState(cfg.Node.DataDir)
		if err != nil {
			return nil, err
		}
	}
	s := &ClusterStatus{Declared: size.Nodes(), Nodes: []NodeStatus{}, Buckets: []kvstore.BucketReport{}}
	reports, err := s.auditAndSurvey(ctx, conn, size, state)
	if err != nil {
		return nil, err
	}
	if state != nil && !s.auditFailed() {
		state = refreshMembers(ctx, cfg, conn, state)
	}
	s.recovered = state.Recovered()
	s.addMembers(state)
	for _, report := range reports {
		s.addProcess(report.Info, report.ClockOffset)
	}
	slices.SortFunc(s.Nodes, func(a, b NodeStatus) int { return strings.Compare(a.Node, b.Node) })
	s.normalizeClockOffsets()
	s.mergeReplicaStates()
	s.summarize()
	return s, nil
}

// InspectDisks surveys all processes for their nodes' disks, without auditing the streams. state supplies the known
// members of the cluster.
func InspectDisks(ctx context.Context, conn *messaging.Conn, state *cluster.State) (*ClusterStatus, error) {
	s := &ClusterStatus{}
	s.addMembers(state)
	reports, err := survey.Processes(ctx, conn, nil)
	for _, report := range reports {
		s.addProcess(report.Info, report.ClockOffset)
	}
	s.Down = s.downNodes()
	return s, err
}

// auditAndSurvey audits the streams, then surveys the processes for their status and the streams they are copying.
//
// A stream that has just lost its leader or its quorum does not respond for seconds. A first survey therefore runs
// in parallel with the audit, and cuts the audit short if a node is down.
func (s *ClusterStatus) auditAndSurvey(
	ctx context.Context, conn *messaging.Conn, size clustersize.Size, state *cluster.State,
) ([]survey.Report, error) {
	auditCtx, abortAudit := context.WithCancelCause(ctx)
	defer abortAudit(nil)
	timedOut := fmt.Errorf("no response within %v", auditTimeout)
	auditCtx, cancel := context.WithTimeoutCause(auditCtx, auditTimeout, timedOut)
	defer cancel()
	auditDone := make(chan struct{})
	go func() {
		defer close(auditDone)
		s.auditBuckets(auditCtx, conn, size)
	}()

	surveyCtx, cancelSurvey := context.WithCancel(ctx)
	defer cancelSurvey()
	surveyDone := make(chan struct{})
	var reports []survey.Report
	var surveyErr error
	go func() {
		defer close(surveyDone)
		reports, surveyErr = survey.Processes(surveyCtx, conn, nil)
	}()

	select {
	case <-auditDone:
	case <-surveyDone:
		if surveyErr != nil || !allMembersResponded(state, reports) {
			select {
			case <-auditDone:
			case <-time.After(nodeDownGrace):
				abortAudit(errors.New("no response yet; a failover is in progress or a majority of the nodes is down"))
			}
		}
		<-auditDone
	}
	if s.auditFailed() {
		<-surveyDone
		return reports, surveyErr
	}
	cancelSurvey()
	<-surveyDone
	request, err := json.Marshal(s.streamNames())
	if err != nil {
		return nil, err
	}
	return survey.Processes(ctx, conn, request)
}

// auditBuckets sets Buckets, or Fault if the audit fails as a whole.
func (s *ClusterStatus) auditBuckets(ctx context.Context, conn *messaging.Conn, size clustersize.Size) {
	buckets, err := kvstore.Audit(ctx, conn.JetStream(), size)
	if err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		s.Fault = err.Error()
		return
	}
	for i := range buckets {
		if buckets[i].Error != "" && ctx.Err() != nil {
			buckets[i].Error = context.Cause(ctx).Error()
		}
	}
	s.Buckets = buckets
}

// allMembersResponded reports whether every known member of the cluster has responded. Until the cluster forms, the
// first node has the only store and the others cannot respond.
func allMembersResponded(state *cluster.State, reports []survey.Report) bool {
	if state == nil || state.Stage == cluster.Alone {
		return true
	}
	for _, member := range state.Members {
		if !slices.ContainsFunc(reports, func(r survey.Report) bool { return r.Info.Node == member.Name }) {
			return false
		}
	}
	return true
}

// hasBucketErrors reports whether any stream failed to respond.
func (s *ClusterStatus) hasBucketErrors() bool {
	return slices.ContainsFunc(s.Buckets, func(b kvstore.BucketReport) bool { return b.Error != "" })
}

// auditFailed reports whether the audit failed, as a whole or for any stream.
func (s *ClusterStatus) auditFailed() bool { return s.Fault != "" || s.hasBucketErrors() }

func (s *ClusterStatus) streamNames() []string {
	var streams []string
	for _, bucket := range s.Buckets {
		streams = append(streams, bucket.Stream())
	}
	return streams
}

// refreshMembers returns the node's local state with the members recorded in the store, or unchanged if those cannot
// be read.
func refreshMembers(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, state *cluster.State,
) *cluster.State {
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()
	membership, err := cluster.OpenMembership(cfg, conn)
	if err != nil {
		return state
	}
	members, err := membership.Members(ctx)
	if err != nil || len(members) == 0 {
		return state
	}
	return state.Follow(members)
}

// addMembers adds the known members of the cluster. Each counts as down until addProcess is called for it.
func (s *ClusterStatus) addMembers(state *cluster.State) {
	if state == nil {
		return
	}
	s.Cluster = state.ID
	s.Stage = string(state.Stage)
	s.Declared = state.Nodes
	for _, member := range state.Members {
		s.Nodes = append(s.Nodes, NodeStatus{Node: member.Name, Address: member.Route, Roles: []string{}})
	}
}

// addProcess merges the report of a process into the status of its node.
func (s *ClusterStatus) addProcess(info survey.ProcessInfo, clockOffset time.Duration) {
	i := slices.IndexFunc(s.Nodes, func(n NodeStatus) bool { return n.Node == info.Node })
	if i < 0 {
		i = len(s.Nodes)
		s.Nodes = append(s.Nodes, NodeStatus{Node: info.Node})
	}
	n := &s.Nodes[i]
	n.Up = true
	s.Paused = s.Paused || info.Paused
	n.Drained = n.Drained || info.Drained
	n.ClockOffsetMS = clockOffset.Milliseconds()
	n.ClockFault = cmp.Or(info.ClockFault, n.ClockFault)
	if info.ExpiryHold.Active() {
		n.expiryHold = info.ExpiryHold
	}
	n.Roles = append(n.Roles, info.Roles...)
	slices.Sort(n.Roles)
	// The processes of a node may differ during an upgrade.
	if !slices.Contains(strings.Fields(n.Version), info.Version) {
		n.Version = strings.TrimSpace(n.Version + " " + info.Version)
	}
	n.copying = append(n.copying, info.Copying...)
	n.Gateway = cmp.Or(info.Gateway, n.Gateway)
	n.DNS = cmp.Or(info.DNS, n.DNS)
	n.Stuck += info.Stuck
	n.Damage = append(n.Damage, info.Damage...)
	n.auditFindings = append(n.auditFindings, auditFindings(info.Process, info.Audit)...)
	if info.ChecksHealth {
		s.healthCheckers = append(s.healthCheckers, info)
	}
	if info.RoleCertificate != nil {
		if n.roleCertificates == nil {
			n.roleCertificates = map[string]cluster.RoleCertificateStatus{}
		}
		_, role, _ := strings.Cut(info.Process, "/")
		n.roleCertificates[role] = *info.RoleCertificate
	}
	if info.NeighborLimits != nil {
		n.neighborLimits = info.NeighborLimits
	}
	if info.Disk != nil {
		n.Disk = info.Disk
	}
	if !info.CertificateExpires.IsZero() {
		n.CertificateExpires = info.CertificateExpires
	}
}

// normalizeClockOffsets makes the offsets relative to their median, so that they do not depend on the local clock.
func (s *ClusterStatus) normalizeClockOffsets() {
	var offsets []int64
	for _, n := range s.Nodes {
		if n.Up {
			offsets = append(offsets, n.ClockOffsetMS)
		}
	}
	if len(offsets) == 0 {
		return
	}
	slices.Sort(offsets)
	median := offsets[(len(offsets)-1)/2]
	for i := range s.Nodes {
		if s.Nodes[i].Up {
			s.Nodes[i].ClockOffsetMS -= median
		}
	}
}

// mergeReplicaStates counts the streams that each node leads, and updates the state of each replica with the report
// of its node.
func (s *ClusterStatus) mergeReplicaStates() {
	for i := range s.Buckets {
		bucket := &s.Buckets[i]
		bucket.Leader = cluster.ServerNode(bucket.Leader)
		for j := range bucket.Copies {
			bucket.Copies[j].Server = cluster.ServerNode(bucket.Copies[j].Server)
		}
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		for j := range s.Buckets {
			bucket := &s.Buckets[j]
			if bucket.Leader == n.Node {
				n.Leads++
			}
			switch {
			case s.Cluster == "": // any replicas are on external servers, about which the nodes know nothing
			case !n.Up:
				bucket.Mark(n.Node, kvstore.Offline)
			case slices.Contains(n.copying, bucket.Stream()):
				bucket.Mark(n.Node, kvstore.Copying)
			}
			markDamage(bucket, n)
		}
	}
}

// Copying returns an error if the audit failed or a running node has not finished copying its replicas.
func (s *ClusterStatus) Copying() error {
	if s.Fault != "" {
		return errors.New(s.Fault)
	}
	for _, bucket := range s.Buckets {
		if servers := bucket.In(kvstore.Copying); len(servers) > 0 {
			return fmt.Errorf("%s is being copied to %s", bucket.Bucket, strings.Join(servers, ", "))
		}
	}
	return nil
}
