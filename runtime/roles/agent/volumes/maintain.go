package volumes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/volume"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
)

// maintain does what the record of a volume on this node asks for.
func (m *Manager) maintain(ctx context.Context, name string) error {
	done, err := m.turns.Take(ctx, name)
	if err != nil {
		return err
	}
	defer done()
	state, err := m.read(ctx)
	if err != nil {
		return err
	}
	v := records.Find[machinesapi.Volume](state, name)
	if v == nil || !m.hasFile(v) {
		return nil
	}
	if err := m.captureIdle(ctx, state, v); err != nil {
		return err
	}
	switch {
	case v.Deleted && v.Holder == "":
		if err := m.files.Remove(fileName(v)); err != nil {
			return err
		}
		return m.change(ctx, func(tx *records.Tx) error { tx.Delete(v); return nil })
	case (v.Moving || v.Convert) && v.Holder == "":
		return m.handOver(ctx, v)
	case v.FileSize < v.Size:
		if err := m.files.Grow(fileName(v), fileSize(v)); err != nil {
			return m.noteFault(ctx, name, err)
		}
		return m.editVolume(ctx, name, func(now *machinesapi.Volume) { now.FileSize, now.Fault = v.Size, "" })
	}
	return nil
}

// handOver moves a volume from this node to the object store. The caller has its turn, so nothing writes to the file.
func (m *Manager) handOver(ctx context.Context, seen *machinesapi.Volume) error {
	manifest, err := m.upload(ctx, m.files, fileName(seen),
		volume.UploadOptions{Prefix: machinesapi.UploadPrefix(seen.Name), Encrypted: !seen.Key.IsZero()})
	if permanent(err) {
		fault := machines.MoveFault + " to another node: " + describe(err)
		if seen.Convert {
			fault = machines.MoveFault + " to replicated storage: " + describe(err)
		}
		return m.editVolume(ctx, seen.Name, func(v *machinesapi.Volume) {
			v.Moving = false
			v.Convert = false
			v.Fault = fault
		})
	}
	if err != nil {
		return err
	}
	err = m.change(ctx, func(tx *records.Tx) error {
		v := records.Edit[machinesapi.Volume](tx, machinesapi.StorageScope, seen.Name)
		if v == nil || v.Node != m.opts.Node || v.Moves != seen.Moves || v.Holder != "" || v.Deleted {
			return fmt.Errorf("volume %s changed during the upload", seen.Name)
		}
		if !v.Moving && !v.Convert {
			return fmt.Errorf("the move of volume %s was cancelled", seen.Name)
		}
		for _, c := range m.dueCaptures(tx.Snapshot(machinesapi.StorageScope)) {
			if c.volume.Name == v.Name { // requested during the upload
				endSnapshot(tx, c.snapshot, manifest, nil)
			}
		}
		v.Node, v.Source, v.FileSize, v.Moving, v.Fault = "", manifest, 0, false, ""
		v.Moves++
		v.Replicated = v.Convert
		v.Convert = false
		tx.Put(v)
		return nil
	})
	if err != nil {
		return err
	}
	return m.files.Remove(fileName(seen))
}

func (m *Manager) upload(ctx context.Context, from *volume.Store, name string, o volume.UploadOptions) (string, error) {
	if err := m.uploads.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer m.uploads.Release(1)
	return from.Upload(ctx, m.opts.Blobs, name, o)
}

// noteFault shows the owner of a volume why it cannot be used, and returns the error.
func (m *Manager) noteFault(ctx context.Context, name string, err error) error {
	if ctx.Err() != nil {
		return err
	}
	return errors.Join(err, m.editVolume(ctx, name, func(v *machinesapi.Volume) { v.Fault = describe(err) }))
}

// permanent reports whether trying an upload again would not help.
func permanent(err error) bool {
	if errors.Is(err, objectstore.ErrUnavailable) || errors.Is(err, rbd.ErrUnavailable) {
		return false
	}
	return errors.Is(err, objectstore.ErrFull) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO) ||
		errors.Is(err, rbd.ErrNotFound)
}

// describe words an error for the owner of a volume, without the node's paths.
func describe(err error) string {
	for _, known := range []error{
		objectstore.ErrFull, objectstore.ErrUnavailable, volume.ErrCorrupt,
		rbd.ErrFull, rbd.ErrUnavailable, rbd.ErrNotFound,
	} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	switch errno, ok := errors.AsType[syscall.Errno](err); {
	case errors.Is(err, objectstore.ErrNotFound):
		return "part of the data is missing from the object store"
	case errors.Is(err, fs.ErrNotExist):
		return "the data is missing from the host's disk"
	case ok:
		return "the host's disk reports: " + errno.Error()
	}
	return err.Error()
}
