package volumes

import (
	"context"
	"strings"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// PoolCollector finds the cloud's images and snapshots in the pool that no record names. Only one node looks.
func (m *Manager) PoolCollector() machinesapi.Collector {
	return machinesapi.Collector{Name: "volumes.images", Local: true, Find: m.findPoolGarbage}
}

func (m *Manager) findPoolGarbage(ctx context.Context) (found []machinesapi.Garbage, err error) {
	state := m.opts.Records.Snapshot(machinesapi.StorageScope)
	if state.Len(machinesapi.KindPool) == 0 || m.nodes().Responsible(machinesapi.PoolID) != m.opts.Node {
		return nil, nil
	}
	prefix, err := imagePrefix(state)
	if err != nil {
		return nil, err
	}
	// A record announces work before it begins, so the pool is listed first.
	names, err := m.opts.Pool.List(ctx, prefix)
	if err != nil {
		return nil, err
	}
	if state, err = m.read(ctx); err != nil {
		return nil, err
	}
	for _, name := range names {
		image, snapshot, isSnapshot := strings.Cut(name, "@")
		volume, epoch, ok := parseImageName(prefix, image)
		if !ok {
			continue
		}
		v := records.Find[machinesapi.Volume](state, volume)
		garbage := machinesapi.Garbage{Kind: "volume image", ID: name}
		garbage.Remove = func(ctx context.Context) error { return m.opts.Pool.Remove(ctx, name) }
		switch {
		case isSnapshot:
			if v == nil || v.Image != image || !isStraySnapshot(state, name, snapshot) {
				continue
			}
			garbage.Kind = "image snapshot"
			garbage.Reason = "no pending snapshot needs it"
			garbage.Remove = func(ctx context.Context) error { return m.removePoolSnapshot(ctx, name) }
		case v == nil:
			garbage.Reason = "its volume does not exist"
			garbage.Manual = true
		case v.Image == image, v.Epoch == epoch && v.Holder != "":
			continue
		default:
			garbage.Reason = "its volume does not use it"
			garbage.Manual = epoch >= v.Epoch // the records are older than the pool
		}
		found = append(found, garbage)
	}
	return found, nil
}

// isStraySnapshot reports whether a snapshot in the pool is the manager's, and can never be uploaded.
func isStraySnapshot(state *records.Snapshot, name, snapshot string) bool {
	owner, ok := cutUnique(snapshot)
	if !ok {
		return false
	}
	s := records.Find[machinesapi.Snapshot](state, owner)
	return s == nil || !s.Ended.IsZero() || s.Captured() && s.Capture != name
}
