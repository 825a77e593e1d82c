package machines

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// ErrForbidden is a write that an agent may not make.
var ErrForbidden = errors.New("the agent may not write this record")

// AgentRights decides which claims and storage records the agent of one node may write. The keys of these do not name
// a node, so NATS permissions cannot. In all methods a nil value is a deletion.
type AgentRights struct {
	node           string
	cloud, storage *records.Snapshot
	nodes          NodeView
}

// AgentRights returns the rights of a node's agent, based on every change acknowledged before the call.
func (s *Service) AgentRights(ctx context.Context, node string) (AgentRights, error) {
	storage, err := s.records.Read(ctx, machinesapi.StorageScope)
	if err != nil {
		return AgentRights{}, err
	}
	nodes := NewNodeView(s.records.Snapshots())
	cloud := nodes.view.cloud
	rights := AgentRights{node: node, cloud: cloud, storage: storage, nodes: nodes}
	return rights, errors.Join(cloud.Fault(), storage.Fault())
}

// holderOf returns the two parts of a claim's holder: "<node>/agent" or "<node>/<machine>".
func holderOf(claim []byte) (node, name string) {
	var record struct {
		Holder string `json:"holder"`
	}
	if json.Unmarshal(claim, &record) != nil {
		return "", ""
	}
	node, name, _ = strings.Cut(record.Holder, "/")
	return node, name
}

// CheckClaim checks the replacement of a machine's or volume's claim. current is nil if the claim is free.
func (a AgentRights) CheckClaim(key string, current, value []byte) error {
	from, fromMachine := holderOf(current)
	to, _ := holderOf(value)
	allowed := false
	switch {
	case value != nil && to != a.node:
	case from == a.node:
		allowed = true
	case value == nil:
	case strings.HasPrefix(key, ClaimPrefix):
		allowed = a.mayClaimMachine(strings.TrimPrefix(key, ClaimPrefix), current != nil, from)
	case strings.HasPrefix(key, machinesapi.VolumeClaims):
		allowed = a.mayClaimVolume(strings.TrimPrefix(key, machinesapi.VolumeClaims), from, fromMachine)
	}
	if !allowed {
		return fmt.Errorf("%w: claim %s is not for node %s", ErrForbidden, key, a.node)
	}
	return nil
}

// mayClaimMachine allows a machine that is placed on the node, and a takeover only as ADR 0012 does.
func (a AgentRights) mayClaimMachine(name string, held bool, holder string) bool {
	r := records.Find[machinesapi.Record](a.cloud, name)
	if r == nil || r.Node != a.node {
		return false
	}
	outage := records.Find[machinesapi.Outage](a.cloud, holder)
	return !held || r.MayTakeOver(outage)
}

// mayClaimVolume allows a volume on the node, and one on no node that the node needs and the holder no longer does.
func (a AgentRights) mayClaimVolume(name, holderNode, holderMachine string) bool {
	v := records.Find[machinesapi.Volume](a.storage, name)
	if v == nil {
		return false
	}
	if v.Node != "" {
		return v.Node == a.node
	}
	holder := records.Find[machinesapi.Record](a.cloud, holderMachine)
	wanted := holder != nil && holder.Node == holderNode && holder.Wanted() && mounts(holder, v)
	return a.needs(v) && !wanted
}

func mounts(r *machinesapi.Record, v *machinesapi.Volume) bool {
	return r.Account == v.Account &&
		slices.ContainsFunc(r.Spec.Volumes, func(m machinesapi.VolumeMount) bool { return m.Name == v.Name })
}

// needs reports whether a machine that is placed on the node mounts the volume.
func (a AgentRights) needs(v *machinesapi.Volume) bool {
	return records.First(a.cloud, func(r *machinesapi.Record) bool { return r.Node == a.node && mounts(r, v) }) != nil
}

// CheckStorage checks a write of a volume's or snapshot's record. Agents create neither.
func (a AgentRights) CheckStorage(key string, value []byte) error {
	kind, name, _ := strings.Cut(strings.TrimPrefix(key, machinesapi.StorageScope+"."), ".")
	var next any
	if value != nil {
		var err error
		if next, err = machinesapi.Kinds().Decode(key, value); err != nil {
			return fmt.Errorf("%w: %w", ErrForbidden, err)
		}
	}
	allowed := false
	switch current := a.storage.Get(kind, name).(type) {
	case *machinesapi.Volume:
		v, _ := next.(*machinesapi.Volume)
		allowed = a.mayChangeVolume(current, v)
	case *machinesapi.Snapshot:
		s, _ := next.(*machinesapi.Snapshot)
		allowed = s != nil && a.mayChangeSnapshot(current, s)
	}
	if !allowed {
		return fmt.Errorf("%w: this change of %s is not for node %s", ErrForbidden, key, a.node)
	}
	return nil
}

func (a AgentRights) mayChangeVolume(current, next *machinesapi.Volume) bool {
	if next == nil {
		return current.Deleted && (current.Node == a.node || current.Replicated && current.Node == "")
	}
	spec := next.VolumeSpec
	spec.Source = current.Source // the one field of the spec that follows the volume's moves
	if spec != current.VolumeSpec || next.Deleted != current.Deleted || next.Lost != current.Lost {
		return false
	}
	// Only the operator requests a move between local and replicated storage.
	if !current.Convert && (next.Convert || next.Replicated != current.Replicated) {
		return false
	}
	if current.Replicated {
		return a.mayChangeReplicated(current, next)
	}
	if current.Node == a.node {
		return next.Node == a.node || next.Node == ""
	}
	if !a.needs(current) {
		return false
	}
	// The node may take a volume from the object store, report why it cannot, or ask another node to give it up.
	allowed := *current
	if current.Node == "" {
		allowed.Fault = next.Fault
	} else {
		allowed.Moving = true
	}
	return *next == allowed || current.Node == "" && next.Node == a.node
}

// mayChangeReplicated allows the holder's node everything. Others may free a volume that is forfeited, attach one that
// they need, and end a requested move.
func (a AgentRights) mayChangeReplicated(current, next *machinesapi.Volume) bool {
	switch {
	case current.Node == a.node:
		return next.Node == a.node || next.Node == ""
	case current.Node != "":
		return a.nodes.IsForfeited(current) && next.Node == "" && isSameContent(current, next)
	case next.Node == a.node:
		return a.needs(current) && isSameContent(current, next)
	}
	return current.Convert && next.Node == ""
}

func isSameContent(a, b *machinesapi.Volume) bool {
	return a.Replicated == b.Replicated && a.Image == b.Image && a.Source == b.Source
}

func (a AgentRights) mayChangeSnapshot(current, next *machinesapi.Snapshot) bool {
	if next.SnapshotSpec != current.SnapshotSpec || next.Driver != current.Driver || !current.Ended.IsZero() {
		return false
	}
	if current.Source != "" { // a daemon encrypts it
		return false
	}
	if current.Node != "" {
		takesOver := current.Capture != "" && a.nodes.IsLost(current.Node)
		return (current.Node == a.node || takesOver) && next.Node == a.node && next.Capture == current.Capture
	}
	v := records.Find[machinesapi.Volume](a.storage, current.Volume)
	reachable := v != nil && (v.Node == a.node || v.Replicated && v.Node == "")
	return reachable && (next.Node == "" || next.Node == a.node)
}
