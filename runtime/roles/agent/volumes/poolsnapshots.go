package volumes

import (
	"context"
	"errors"
	"strings"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
)

// pauser calls do while a machine writes nothing.
type pauser = func(do func() error) error

func splitCaptures(due []*capture) (files, images []*capture) {
	for _, c := range due {
		if c.volume.Replicated {
			images = append(images, c)
		} else {
			files = append(files, c)
		}
	}
	return files, images
}

// captureTogether takes the snapshots of the images in the pause that completes the copies of the files.
func (m *Manager) captureTogether(ctx context.Context, files, images []*capture, pause pauser) error {
	taken := len(images) == 0
	snapshotImages := func() error {
		taken = true
		return m.snapshotImages(ctx, images)
	}
	err := m.copyFiles(ctx, files, func(copyFiles func() error) error {
		return pause(func() error {
			if err := copyFiles(); err != nil {
				return err
			}
			return snapshotImages()
		})
	})
	if err != nil || taken {
		return err
	}
	return pause(snapshotImages) // the files have failed without a pause
}

// snapshotImages sets the snapshot or the error of each capture. It returns an error if they should be tried again.
func (m *Manager) snapshotImages(ctx context.Context, images []*capture) error {
	limited := ctx
	if limit := m.pauseLimit(images); limit > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeoutCause(ctx, limit, rbd.ErrUnavailable)
		defer cancel()
	}
	for _, c := range images {
		c.poolSnapshot = c.volume.Image + "@" + unique(c.snapshot)
		c.err = m.opts.Pool.Snapshot(limited, c.poolSnapshot)
		if c.volume.Holder == "" && errors.Is(c.err, rbd.ErrUnavailable) { // another attempt pauses nobody
			return c.err
		}
	}
	return context.Cause(ctx)
}

// isOutdated reports whether another node has captured the snapshot, or has had the volume since the capture began.
func isOutdated(tx *records.Tx, s *machinesapi.Snapshot, c *capture) bool {
	v := records.Find[machinesapi.Volume](tx.Snapshot(machinesapi.StorageScope), c.volume.Name)
	return s.Captured() || v == nil || v.Epoch != c.volume.Epoch
}

// removePoolSnapshot removes "image@snapshot". If that would break the lock of a silent holder, it leaves the snapshot
// for the sweep.
func (m *Manager) removePoolSnapshot(ctx context.Context, name string) error {
	image, _, _ := strings.Cut(name, "@")
	state := m.opts.Records.Snapshot(machinesapi.StorageScope)
	v := records.First(state, func(v *machinesapi.Volume) bool { return v.Image == image })
	if v != nil && v.Node != "" && v.Node != m.opts.Node && m.nodes().IsLost(v.Node) {
		return nil
	}
	return m.opts.Pool.Remove(ctx, name)
}

// shouldAdopt reports whether this node should upload a snapshot in place of a lost one.
func (m *Manager) shouldAdopt(nodes machines.NodeView, s *machinesapi.Snapshot) bool {
	if s == nil || s.Capture == "" || !s.Ended.IsZero() {
		return false
	}
	return nodes.IsLost(s.Node) && nodes.Responsible(s.Name) == m.opts.Node
}

func (m *Manager) adoptSnapshot(ctx context.Context, name string) error {
	err := m.change(ctx, func(tx *records.Tx) error {
		if s := records.Edit[machinesapi.Snapshot](tx, machinesapi.StorageScope, name); m.shouldAdopt(m.nodes(), s) {
			s.Node = m.opts.Node
			tx.Put(s)
		}
		return nil
	})
	if err == nil {
		_, err = m.read(ctx)
	}
	return err
}
