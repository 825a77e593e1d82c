package volumes

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
)

const (
	// discardTimeout bounds cleaning up in the pool where nothing depends on the result.
	discardTimeout = 15 * time.Second
	// fullPatience is how long a machine that should stop may wait for space in the pool.
	fullPatience = 30 * time.Second
)

// isReplicated reports whether this node has the attachment, or else whether its volume is replicated.
func (m *Manager) isReplicated(at attachment) bool {
	if _, found := m.attachments.lookup(at); found {
		return true
	}
	v := records.Find[machinesapi.Volume](m.opts.Records.Snapshot(machinesapi.StorageScope), at.volume)
	return v != nil && v.Replicated
}

// withVolume calls do in a volume's turn, with its current record or nil.
func (m *Manager) withVolume(
	ctx context.Context, name string, do func(*records.Snapshot, *machinesapi.Volume) error,
) error {
	done, err := m.turns.Take(ctx, name)
	if err != nil {
		return err
	}
	defer done()
	state, err := m.read(ctx)
	if err != nil {
		return err
	}
	return do(state, records.Find[machinesapi.Volume](state, name))
}

func (m *Manager) releaseReplicated(ctx context.Context, at attachment) error {
	return m.withVolume(ctx, at.volume, func(_ *records.Snapshot, v *machinesapi.Volume) error {
		return m.detach(ctx, at, v)
	})
}

// detach removes an attachment, and frees its volume if the machine still holds it. v may be nil.
func (m *Manager) detach(ctx context.Context, at attachment, v *machinesapi.Volume) error {
	client := m.attachments.client(at)
	recorded := m.isRecorded(at, v)
	if client != "" && !recorded { // it cannot flush, so nothing is worth waiting for
		if err := m.opts.Pool.Kill(ctx, at.name()); err != nil {
			return err
		}
	}
	if err := m.opts.Pool.Detach(ctx, at.name()); err != nil {
		return err
	}
	if m.holds(at, v) {
		var err error
		if recorded {
			err = m.opts.Pool.Retire(ctx, v.Image, v.Client)
		} else if v.Client != "" { // nothing shows that it has exited
			err = m.opts.Pool.Fence(ctx, v.Image, v.Client)
		}
		if err == nil {
			err = m.free(ctx, v, func(*machinesapi.Volume) bool { return true })
		}
		if err != nil {
			return err
		}
	}
	return m.attachments.remove(at)
}

// free records that a volume has no holder. The client that was seen can no longer write.
func (m *Manager) free(ctx context.Context, seen *machinesapi.Volume, allowed func(*machinesapi.Volume) bool) error {
	_, err := m.editAtEpoch(ctx, seen, func(_ *records.Tx, v *machinesapi.Volume) error {
		if v.Client != seen.Client || !allowed(v) {
			return fmt.Errorf("%w: its holder is active again", errWait)
		}
		v.Node = ""
		v.Holder = ""
		v.Client = ""
		v.Epoch++
		for _, passing := range []error{rbd.ErrUnavailable, rbd.ErrFull} {
			v.Fault = strings.TrimPrefix(v.Fault, passing.Error())
		}
		return nil
	})
	return err
}

// evict takes a forfeited volume from its holder on a lost node.
func (m *Manager) evict(ctx context.Context, v *machinesapi.Volume) error {
	if v.Client != "" {
		if err := m.opts.Pool.Fence(ctx, v.Image, v.Client); err != nil {
			return fmt.Errorf("fence node %s: %w", v.Node, err)
		}
	}
	err := m.free(ctx, v, func(now *machinesapi.Volume) bool { return m.nodes().IsForfeited(now) })
	if err == nil {
		m.opts.Log.Warn("took a volume from a lost node",
			"volume", v.Name, "machine", v.Holder, "from", v.Node, "blocklisted", v.Client)
	}
	return err
}

// isStale reports whether an attachment has lost its volume and needs closeStale. v may be nil.
func (m *Manager) isStale(at attachment, v *machinesapi.Volume) bool {
	if _, found := m.attachments.lookup(at); !found || m.holds(at, v) {
		return false
	}
	return !m.isPlacedHere(at.machine) || m.opts.Pool.Works(at.name())
}

func (m *Manager) isPlacedHere(machine string) bool {
	r := records.Find[machinesapi.Record](m.opts.Records.Snapshot(machinesapi.Cloud), machine)
	return r != nil && r.Node == m.opts.Node
}

// closeStale kills the client of an attachment that has lost its volume, so that the guest gets I/O errors even if the
// node cannot reach the pool. If the machine still belongs here, its worker finds the disk broken and releases it.
func (m *Manager) closeStale(ctx context.Context, at attachment) error {
	return m.withVolume(ctx, at.volume, func(_ *records.Snapshot, v *machinesapi.Volume) error {
		if !m.isStale(at, v) {
			return nil
		}
		m.opts.Log.Warn("closing a volume that was taken from this node", "volume", at.volume, "machine", at.machine)
		if m.isPlacedHere(at.machine) {
			return m.opts.Pool.Kill(ctx, at.name())
		}
		return m.detach(ctx, at, v)
	})
}

// isStopping reports whether an attachment works, and its machine should not run.
func (m *Manager) isStopping(at attachment) bool {
	r := records.Find[machinesapi.Record](m.opts.Records.Snapshot(machinesapi.Cloud), at.machine)
	return r != nil && !r.Wanted() && m.attachments.client(at) != "" && m.opts.Pool.Works(at.name())
}

// killIfFull kills the client of a stopping machine while the pool is full. The machine's last writes would wait for
// ever, and keep its volumes from being deleted to make room.
func (m *Manager) killIfFull(ctx context.Context, at attachment) error {
	hadRoom := time.Now()
	for m.isStopping(at) {
		if time.Since(hadRoom) >= fullPatience {
			m.opts.Log.Warn("the pool is full; dropping the unflushed writes of a stopping machine",
				"volume", at.volume, "machine", at.machine)
			return m.opts.Pool.Kill(ctx, at.name())
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(recheck):
		}
		if !m.opts.Pool.Full(ctx) {
			hadRoom = time.Now()
		}
	}
	return nil
}
