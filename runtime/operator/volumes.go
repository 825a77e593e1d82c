package operator

import (
	"cmp"
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// The kinds of storage that a volume can have.
const (
	LocalStorage      = "local"
	ReplicatedStorage = "replicated"
)

// Volume describes a volume of any account and service.
type Volume struct {
	ID        string `json:"id"`
	Account   string `json:"account"`
	Service   string `json:"service"`
	Size      int64  `json:"size"` // bytes
	Encrypted bool   `json:"encrypted"`
	// Storage is LocalStorage or ReplicatedStorage. MovingTo is the other one while a move is pending.
	Storage  string `json:"storage"`
	MovingTo string `json:"moving_to,omitzero"`
	// Node has the file or the attachment. Image is the volume's in the Ceph pool. With neither, the data is in the
	// object store until a machine uses the volume.
	Node    string `json:"node,omitzero"`
	Image   string `json:"image,omitzero"`
	Machine string `json:"machine,omitzero"`
	// Pinned volumes stay local, because their service replicates the data.
	Pinned  bool   `json:"pinned,omitzero"`
	Deleted bool   `json:"deleted,omitzero"`
	Problem string `json:"problem,omitzero"`
}

func storageName(replicated bool) string {
	if replicated {
		return ReplicatedStorage
	}
	return LocalStorage
}

// describeVolumes returns the volumes that are selected, sorted by ID.
func describeVolumes(disks machinesapi.Disks, selected func(name string) bool) []Volume {
	list := []Volume{}
	for _, v := range disks.Volumes {
		if !selected(v.Name) {
			continue
		}
		out := Volume{
			ID:        v.Name,
			Account:   v.Account,
			Service:   v.Service,
			Size:      v.Size,
			Encrypted: !v.Key.IsZero(),
			Storage:   storageName(v.Replicated),
			Node:      v.Node,
			Image:     v.Image,
			Machine:   v.Holder,
			Pinned:    v.Local,
			Deleted:   v.Deleted,
			Problem:   v.Fault,
		}
		if v.Convert {
			out.MovingTo = storageName(!v.Replicated)
		}
		if v.Image != "" {
			out.Problem = cmp.Or(disks.PoolFault, out.Problem)
		}
		if v.Node != "" && !disks.Reachable[v.Node] {
			out.Problem = "its node is unreachable"
		}
		list = append(list, out)
	}
	slices.SortFunc(list, func(a, b Volume) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

func startVolumeRecords(ctx context.Context, conn *messaging.Conn) (service *machines.Service, stop func()) {
	open := func(name string) *kvstore.Bucket { return kvstore.Open(conn.JetStream(), name) }
	return machines.StartRecords(ctx, open)
}

// ListVolumes returns the volumes that machines have used or are about to use.
func ListVolumes(ctx context.Context, conn *messaging.Conn) ([]Volume, error) {
	service, stop := startVolumeRecords(ctx, conn)
	defer stop()
	disks, err := service.Disks(ctx)
	if err != nil {
		return nil, err
	}
	return describeVolumes(disks, func(string) bool { return true }), nil
}

// MoveVolumes requests that volumes move to a kind of storage, and returns them. No IDs means all that can move.
func MoveVolumes(ctx context.Context, conn *messaging.Conn, storage string, ids []string) ([]Volume, error) {
	service, stop := startVolumeRecords(ctx, conn)
	defer stop()
	replicated := storage == ReplicatedStorage
	if len(ids) == 0 {
		disks, err := service.Disks(ctx)
		if err != nil {
			return nil, err
		}
		for _, v := range disks.Volumes {
			if !v.Local && !v.Lost && !v.Deleted && (v.Replicated != replicated || v.Convert) {
				ids = append(ids, v.Name)
			}
		}
	}
	if err := service.MoveVolumes(ctx, replicated, ids...); err != nil {
		return nil, err
	}
	disks, err := service.Disks(ctx)
	if err != nil {
		return nil, err
	}
	return describeVolumes(disks, func(name string) bool { return slices.Contains(ids, name) }), nil
}
