package volumes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/volume"
)

const uniqueLength = 10

// Pool is the part of rbd.Pool that the manager needs, where its methods are described.
type Pool interface {
	Create(ctx context.Context, image string, size int64, fill func(volume.Target) error) error
	Read(ctx context.Context, name string, use func(volume.Source) error) error
	Snapshot(ctx context.Context, name string) error
	Remove(ctx context.Context, name string) error
	List(ctx context.Context, prefix string) ([]string, error)
	Full(ctx context.Context) bool

	Attach(ctx context.Context, name, image string, passphrase []byte) (client string, err error)
	Open(ctx context.Context, name string, size int64) (path string, err error)
	Works(name string) bool
	Kill(ctx context.Context, name string) error
	Detach(ctx context.Context, name string) error

	Fence(ctx context.Context, image, client string) error
	Retire(ctx context.Context, image, client string) error
}

func (m *Manager) nodes() machines.NodeView { return machines.NewNodeView(m.opts.Records.Snapshots()) }

func imagePrefix(state *records.Snapshot) (string, error) {
	pool := records.Find[machinesapi.Pool](state, machinesapi.PoolID)
	if pool == nil || pool.Prefix == "" {
		return "", errors.New("the record of the pool of replicated volumes is missing")
	}
	return pool.Prefix, nil
}

// unique returns a name that no other attempt uses.
func unique(name string) string { return name + "." + strings.ToLower(rand.Text()[:uniqueLength]) }

// cutUnique is the inverse of unique, for a name without dots.
func cutUnique(text string) (name string, ok bool) {
	name, random, _ := strings.Cut(text, ".")
	return name, len(random) == uniqueLength
}

// newImageName returns "<prefix><volume>.<epoch>.<random>".
func newImageName(prefix string, v *machinesapi.Volume) string {
	return unique(fmt.Sprint(prefix, v.Name, ".", v.Epoch))
}

// parseImageName is the inverse of newImageName.
func parseImageName(prefix, image string) (name string, epoch uint64, ok bool) {
	parts := strings.Split(strings.TrimPrefix(image, prefix), ".")
	if len(parts) != 3 {
		return "", 0, false
	}
	epoch, err := strconv.ParseUint(parts[1], 10, 64)
	return parts[0], epoch, err == nil
}

// editAtEpoch changes the record of a replicated volume and returns it, or errWait if its Epoch has changed. The cached
// records include the change afterwards.
func (m *Manager) editAtEpoch(
	ctx context.Context, seen *machinesapi.Volume, edit func(*records.Tx, *machinesapi.Volume) error,
) (*machinesapi.Volume, error) {
	var edited machinesapi.Volume
	err := m.change(ctx, func(tx *records.Tx) error {
		v := records.Edit[machinesapi.Volume](tx, machinesapi.StorageScope, seen.Name)
		if v == nil || !v.Replicated || v.Epoch != seen.Epoch {
			return fmt.Errorf("%w: another node has changed it", errWait)
		}
		before := *v
		if err := edit(tx, v); err != nil {
			return err
		}
		edited = *v
		if edited != before {
			tx.Put(v)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	_, err = m.read(ctx)
	return &edited, err
}

// noteFaultAtEpoch is noteFault for a replicated volume.
func (m *Manager) noteFaultAtEpoch(ctx context.Context, seen *machinesapi.Volume, fault error) error {
	if ctx.Err() != nil || errors.Is(fault, errWait) {
		return fault
	}
	_, err := m.editAtEpoch(ctx, seen, func(_ *records.Tx, v *machinesapi.Volume) error {
		v.Fault = describe(fault)
		return nil
	})
	if errors.Is(err, errWait) {
		return fault
	}
	return errors.Join(fault, err)
}

func (m *Manager) uploadImage(ctx context.Context, name string, o volume.UploadOptions) (manifest string, err error) {
	if err := m.uploads.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer m.uploads.Release(1)
	err = m.opts.Pool.Read(ctx, name, func(source volume.Source) (err error) {
		manifest, err = source.Upload(ctx, m.opts.Blobs, o)
		return err
	})
	if err != nil {
		return "", err
	}
	return manifest, nil
}
