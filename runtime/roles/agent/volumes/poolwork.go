package volumes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/volume"
)

// offerCheckInterval is how often the work on replicated volumes is reconsidered. It depends on nodes' offers, whose
// changes do not wake the manager.
const offerCheckInterval = 10 * time.Second

// chore is the next piece of background work on a replicated volume.
type chore string

const (
	noChore      chore = ""
	growChore    chore = "grow"
	evictChore   chore = "evict"
	captureChore chore = "capture-image"
	deleteChore  chore = "delete"
	convertChore chore = "move-to-local"
)

// nextOfferCheck never fires in a cloud without replicated volumes.
func (m *Manager) nextOfferCheck() <-chan time.Time {
	if m.opts.Records.Snapshot(machinesapi.StorageScope).Len(machinesapi.KindPool) == 0 {
		return nil
	}
	return time.After(offerCheckInterval)
}

func (m *Manager) addReplicatedTasks(tasks map[task]func(context.Context, string) error, state *records.Snapshot) {
	nodes := m.nodes()
	pending := pendingSnapshots(state)
	for v := range records.Each[machinesapi.Volume](state) {
		if next := m.nextChore(nodes, v, pending[v.Name]); next != noChore {
			tasks[task{string(next), v.Name}] = m.doChore
		}
	}
	for s := range records.Each[machinesapi.Snapshot](state) {
		if m.shouldAdopt(nodes, s) {
			tasks[task{"adopt", s.Name}] = m.adoptSnapshot
		}
	}
	for at := range m.attachments.all() {
		if m.isStale(at, records.Find[machinesapi.Volume](state, at.volume)) {
			tasks[task{"close", at.name()}] = func(ctx context.Context, _ string) error { return m.closeStale(ctx, at) }
		}
		if m.isStopping(at) {
			tasks[task{"stop", at.name()}] = func(ctx context.Context, _ string) error { return m.killIfFull(ctx, at) }
		}
	}
}

// pendingSnapshots returns the snapshots that still need their volume's image, by volume.
func pendingSnapshots(state *records.Snapshot) map[string][]*machinesapi.Snapshot {
	pending := map[string][]*machinesapi.Snapshot{}
	for s := range records.Each[machinesapi.Snapshot](state) {
		if s.Ended.IsZero() && (s.Capture != "" || !s.Captured()) {
			pending[s.Volume] = append(pending[s.Volume], s)
		}
	}
	return pending
}

// nextChore returns what this node should do for a volume.
func (m *Manager) nextChore(nodes machines.NodeView, v *machinesapi.Volume, pending []*machinesapi.Snapshot) chore {
	if v == nil || !v.Replicated {
		return noChore
	}
	if v.Node == m.opts.Node {
		if v.FileSize < v.Size && m.works(attachment{volume: v.Name, machine: v.Holder}, v) {
			return growChore
		}
		return noChore
	}
	next := unattachedChore(nodes, v, pending)
	if next == noChore || nodes.Responsible(v.Name) != m.opts.Node {
		return noChore
	}
	return next
}

func unattachedChore(nodes machines.NodeView, v *machinesapi.Volume, pending []*machinesapi.Snapshot) chore {
	if nodes.IsForfeited(v) {
		return evictChore
	}
	if v.Holder != "" {
		return noChore
	}
	for _, s := range pending {
		if !s.Captured() && v.Placed() {
			return captureChore
		}
	}
	switch {
	case len(pending) > 0:
	case v.Deleted:
		return deleteChore
	case v.Convert:
		return convertChore
	}
	return noChore
}

func (m *Manager) doChore(ctx context.Context, name string) error {
	err := m.withVolume(ctx, name, func(state *records.Snapshot, v *machinesapi.Volume) error {
		switch m.nextChore(m.nodes(), v, pendingSnapshots(state)[name]) {
		case growChore:
			_, err := m.open(ctx, attachment{volume: name, machine: v.Holder}, v)
			return err
		case evictChore:
			return m.evict(ctx, v)
		case captureChore:
			return m.captureIdle(ctx, state, v)
		case deleteChore:
			return m.deleteReplicated(ctx, v)
		case convertChore:
			return m.convertToLocal(ctx, v)
		}
		return nil
	})
	if errors.Is(err, errWait) { // the record has changed, and will be considered again
		return nil
	}
	return err
}

// deleteReplicated removes the image first. Nothing attaches a deleted volume, so that is safe at any later time.
func (m *Manager) deleteReplicated(ctx context.Context, v *machinesapi.Volume) error {
	if v.Image != "" {
		if err := m.opts.Pool.Remove(ctx, v.Image); err != nil {
			return err
		}
	}
	return m.change(ctx, func(tx *records.Tx) error {
		if now := records.Edit[machinesapi.Volume](tx, machinesapi.StorageScope, v.Name); now != nil && now.Deleted {
			tx.Delete(now)
		}
		return nil
	})
}

// convertToLocal moves an image to the object store, from where the next machine restores it to a file.
func (m *Manager) convertToLocal(ctx context.Context, seen *machinesapi.Volume) error {
	manifest := seen.Source
	var failed error
	if seen.Image != "" {
		options := volume.UploadOptions{Prefix: machinesapi.UploadPrefix(seen.Name), Encrypted: !seen.Key.IsZero()}
		manifest, failed = m.uploadImage(ctx, seen.Image, options)
	}
	if failed != nil && !permanent(failed) {
		return failed
	}
	_, err := m.editAtEpoch(ctx, seen, func(tx *records.Tx, v *machinesapi.Volume) error {
		if !v.Convert || len(pendingSnapshots(tx.Snapshot(machinesapi.StorageScope))[v.Name]) > 0 || v.Deleted {
			return errWait
		}
		v.Convert = false
		if failed != nil {
			v.Fault = fmt.Sprint(machines.MoveFault, " to local storage: ", describe(failed))
			return nil
		}
		if v.Image != "" {
			v.Moves++
		}
		v.Replicated = false
		v.Source = manifest
		v.Image = ""
		v.FileSize = 0
		v.Fault = ""
		v.Epoch++
		return nil
	})
	if err == nil && failed == nil && seen.Image != "" {
		m.discardImage(ctx, seen.Image)
	}
	return err
}
