package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/volume"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
)

// tryReplicated is try for a replicated volume. The caller has its turn.
func (a *acquisition) tryReplicated(
	ctx context.Context, state *records.Snapshot, v *machinesapi.Volume,
) (path string, err error) {
	at := attachment{volume: a.name, machine: a.machine}
	if a.attachments.client(at) != "" {
		if !a.works(at, v) { // a guest may be using it, so only Release replaces it
			return "", fmt.Errorf("%w: the attachment has stopped working", rbd.ErrUnavailable)
		}
		return a.open(ctx, at, v)
	}
	switch {
	case a.holds(at, v) && v.Client != "": // an earlier host of this name had it
		err = a.detach(ctx, at, v)
	case v.Holder == "", a.holds(at, v):
		return a.attach(ctx, state, at, v)
	case a.nodes().IsForfeited(v):
		err = a.evict(ctx, v)
	default:
		return "", fmt.Errorf("%w: in use by %s", errWait, v.Holder)
	}
	if err != nil {
		return "", err
	}
	state = a.opts.Records.Snapshot(machinesapi.StorageScope)
	if v = records.Find[machinesapi.Volume](state, a.name); v == nil || v.Holder != "" {
		return "", errWait
	}
	return a.attach(ctx, state, at, v)
}

// holds reports whether the record names the attachment's machine on this node.
func (m *Manager) holds(at attachment, v *machinesapi.Volume) bool {
	return v != nil && v.Replicated && v.Node == m.opts.Node && v.Holder == at.machine
}

// isRecorded reports whether the attachment's client is the one that may write.
func (m *Manager) isRecorded(at attachment, v *machinesapi.Volume) bool {
	return m.holds(at, v) && v.Client != "" && v.Client == m.attachments.client(at)
}

func (m *Manager) works(at attachment, v *machinesapi.Volume) bool {
	return m.isRecorded(at, v) && m.opts.Pool.Works(at.name())
}

// attach attaches a volume that has no client.
func (a *acquisition) attach(
	ctx context.Context, state *records.Snapshot, at attachment, seen *machinesapi.Volume,
) (string, error) {
	if err := a.captureIdle(ctx, state, seen); err != nil {
		return "", err
	}
	write, cancel := withHolderGrace(ctx)
	held, err := a.editAtEpoch(write, seen, a.becomeHolder)
	cancel()
	if err != nil {
		return "", err
	}
	v := held
	if v.Image == "" {
		v, err = a.createImage(ctx, state, v)
	}
	if err == nil {
		v, err = a.connect(ctx, at, v)
	}
	if err != nil {
		return "", a.noteFaultAtEpoch(ctx, held, err)
	}
	return a.open(ctx, at, v)
}

func (a *acquisition) becomeHolder(_ *records.Tx, v *machinesapi.Volume) error {
	r := records.Find[machinesapi.Record](a.opts.Records.Snapshot(machinesapi.Cloud), a.machine)
	if r != nil && r.Node != a.opts.Node {
		return fmt.Errorf("%w: the machine has left this node", errWait)
	}
	if v.Client != "" || v.Holder == "" && (v.Deleted || v.Convert) {
		return errWait
	}
	v.Node = a.opts.Node
	v.Holder = a.machine
	v.Driver = cmp.Or(a.rootDriver(), v.Driver)
	v.Epoch++
	return nil
}

// createImage restores Source to a new image, and makes that the volume's content.
func (a *acquisition) createImage(
	ctx context.Context, state *records.Snapshot, v *machinesapi.Volume,
) (*machinesapi.Volume, error) {
	prefix, err := imagePrefix(state)
	if err != nil {
		return nil, err
	}
	if v.Source != "" {
		if err := a.restores.Acquire(ctx, 1); err != nil {
			return nil, err
		}
		defer a.restores.Release(1)
	}
	image := newImageName(prefix, v)
	err = a.opts.Pool.Create(ctx, image, fileSize(v), func(target volume.Target) error {
		if v.Key.IsZero() {
			return target.Restore(ctx, a.opts.Blobs, v.Source)
		}
		return target.RestoreEncrypted(ctx, a.opts.Blobs, v.Source, a.passphrase(ctx, a.disk()))
	})
	if errors.Is(err, rbd.ErrFull) {
		err = fmt.Errorf("%w (%w)", err, syscall.ENOSPC)
	}
	if err != nil {
		a.discardImage(ctx, image)
		return nil, err
	}
	disk := unrecordedDisk{volume: v.Name, name: image, isImage: true}
	a.trackUnrecorded(disk)
	v, err = a.editAtEpoch(ctx, v, func(_ *records.Tx, now *machinesapi.Volume) error {
		now.Image = image
		now.Source = ""
		return nil
	})
	if err != nil {
		return nil, err
	}
	return v, a.forgetUnrecorded(disk)
}

// discardImage removes an image that no record names. What it leaves is for the sweep.
func (m *Manager) discardImage(ctx context.Context, image string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()
	if err := m.opts.Pool.Remove(ctx, image); err != nil {
		m.opts.Log.Info("leaving an unused image for the sweep", "image", image, "error", err)
	}
}

// connect starts a client and records its address.
func (a *acquisition) connect(ctx context.Context, at attachment, v *machinesapi.Volume) (*machinesapi.Volume, error) {
	var passphrase []byte
	if !v.Key.IsZero() {
		var err error
		if passphrase, err = a.passphrase(ctx, a.disk())(); err != nil {
			return nil, err
		}
	}
	if err := a.attachments.set(at, ""); err != nil {
		return nil, err
	}
	client, err := a.opts.Pool.Attach(ctx, at.name(), v.Image, passphrase)
	if err == nil {
		err = a.attachments.set(at, client)
	}
	if err != nil {
		return nil, errors.Join(err, a.opts.Pool.Detach(context.WithoutCancel(ctx), at.name()))
	}
	return a.editAtEpoch(ctx, v, func(_ *records.Tx, now *machinesapi.Volume) error {
		now.Client = client
		return nil
	})
}

// open returns the path of a recorded attachment, which it grows to the volume's size.
func (m *Manager) open(ctx context.Context, at attachment, v *machinesapi.Volume) (string, error) {
	path, err := m.opts.Pool.Open(ctx, at.name(), v.Size)
	if err != nil {
		return "", m.noteFaultAtEpoch(ctx, v, err)
	}
	_, err = m.editAtEpoch(ctx, v, func(_ *records.Tx, now *machinesapi.Volume) error {
		now.FileSize = max(now.FileSize, v.Size)
		now.Fault = ""
		return nil
	})
	return path, err
}
