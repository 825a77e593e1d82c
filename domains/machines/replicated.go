package machines

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// poolStateTimeout bounds reading the pool's state for Disks, which works without it.
const poolStateTimeout = 2 * time.Second

// poolForNew returns the state of the pool if one of the volumes is new, and otherwise that of no pool.
func (s *Service) poolForNew(ctx context.Context, specs []machinesapi.VolumeSpec) (cephapi.State, error) {
	known := s.records.Snapshot(machinesapi.StorageScope)
	isNew := func(spec machinesapi.VolumeSpec) bool { return known.Get(machinesapi.KindVolume, spec.Name) == nil }
	if s.host.FormatEnabled == nil || !s.host.FormatEnabled(formats.ReplicatedVolumes) {
		return cephapi.State{}, nil
	}
	if !slices.ContainsFunc(specs, isNew) {
		return cephapi.State{}, nil
	}
	return cephapi.ReadState(ctx, s.host.Bucket(cephapi.Bucket))
}

func ensurePool(tx *records.Tx) {
	if tx.Snapshot(machinesapi.StorageScope).Len(machinesapi.KindPool) == 0 {
		tx.Put(&machinesapi.Pool{Prefix: "spinifex-" + strings.ToLower(rand.Text()[:10]) + "."})
	}
}

func (s *Service) poolFault(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, poolStateTimeout)
	defer cancel()
	state, err := cephapi.ReadState(ctx, s.host.Bucket(cephapi.Bucket))
	switch {
	case err != nil:
	case state.Unavailable:
		return "the pool of replicated volumes is unavailable, so reads and writes may wait"
	case state.Full:
		return "the pool of replicated volumes is full, so writes wait"
	}
	return ""
}

// MoveVolumes requests that volumes become replicated or local, or withdraws the opposite request. A volume moves as
// soon as no machine holds it. Nothing changes if one of the names is invalid.
func (s *Service) MoveVolumes(ctx context.Context, replicated bool, names ...string) error {
	errNoPool := fmt.Errorf("%w: run spinifex ceph enable first", cephapi.ErrDisabled)
	var pool cephapi.State
	if replicated {
		var err error
		if pool, err = cephapi.ReadState(ctx, s.host.Bucket(cephapi.Bucket)); err != nil {
			return err
		}
		if !pool.Enabled {
			return errNoPool
		}
	}
	disks, err := s.Disks(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		switch v := disks.Volumes[name]; {
		case v == nil || v.Deleted:
			return fmt.Errorf("volume %.80q does not exist or has never been used; see spinifex volumes ls", name)
		case v.Lost:
			return fmt.Errorf("volume %s cannot be moved: %s", name, machinesapi.LostFault)
		case v.Local && replicated:
			return fmt.Errorf("volume %s stays local, because %s replicates its data", name, v.Service)
		}
	}
	return changeStorage(ctx, s, names, func(tx *records.Tx, name string) error {
		v := records.Edit[machinesapi.Volume](tx, machinesapi.StorageScope, name)
		if v == nil || v.Deleted {
			return nil
		}
		if replicated && !acceptsVolumes(tx, pool) {
			return errNoPool
		}
		before := *v
		if v.Node == "" && v.Image == "" { // its content is in the object store
			v.Replicated = replicated
		}
		v.Convert = v.Replicated != replicated
		if strings.HasPrefix(v.Fault, MoveFault) {
			v.Fault = ""
		}
		if replicated {
			ensurePool(tx)
		}
		if *v != before {
			tx.Put(v)
		}
		return nil
	})
}

// MoveFault begins the Fault of a volume whose move has failed.
const MoveFault = "it cannot be moved"

// NodeView answers the questions about nodes that the work on replicated volumes depends on.
type NodeView struct{ view view }

// NewNodeView returns the view of the records of all scopes.
func NewNodeView(scopes []*records.Snapshot) NodeView { return NodeView{newView(scopes)} }

// IsLost reports whether a node has an outage, or has been forgotten.
func (n NodeView) IsLost(node string) bool {
	if n.view.outage(node) != nil {
		return true
	}
	scope := n.view.agents[node]
	return scope == nil || scope.Len(machinesapi.KindHeartbeat) == 0
}

// IsForfeited reports whether a replicated volume may be taken from its holder: the holder's node is lost, and the
// machine must no longer have the volume there.
func (n NodeView) IsForfeited(v *machinesapi.Volume) bool {
	if !v.Replicated || v.Holder == "" || !n.IsLost(v.Node) || n.view.cloud.Fault() != nil {
		return false
	}
	r := records.Find[machinesapi.Record](n.view.cloud, v.Holder)
	return r == nil || r.Node != v.Node || r.Abandoned || slices.Contains(r.Spec.ForceDetach, v.Name)
}

// Responsible returns the node that does the work on a volume or snapshot that is tied to none, or "" if no node can.
// The choice changes for few names when a node comes or goes. Drained and then broken nodes come last.
func (n NodeView) Responsible(name string) string {
	var best string
	var bestRank []byte
	for node := range n.view.agents {
		beat, _ := n.view.heartbeat(node)
		if beat == nil || beat.Offer.RBD == "" || n.IsLost(node) {
			continue
		}
		sum := sha256.Sum256([]byte(node + "/" + name))
		rank := append([]byte{2}, sum[:]...)
		if beat.Offer.Draining {
			rank[0] = 1
		}
		if beat.Offer.Check(machinesapi.WorkReplicated).State == machinesapi.CheckBroken {
			rank[0] = 0
		}
		if bytes.Compare(rank, bestRank) > 0 {
			best, bestRank = node, rank
		}
	}
	return best
}
