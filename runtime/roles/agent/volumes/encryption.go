package volumes

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/machines/volumekeys"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/volume"
	"github.com/mulgadc/spinifex/providers/volume/luks"
)

// scratchDir has the encrypted scratch disks, by machine. The drivers keep the others.
const scratchDir = "scratch"

// fileSize is the size that a volume's file should have.
func fileSize(v *machinesapi.Volume) int64 {
	if v.Key.IsZero() {
		return v.Size
	}
	return v.Size + luks.HeaderSize
}

// mappingName names a disk for the Mapper. No volume's name has a dot.
func mappingName(disk volumekeys.Disk) string {
	if disk.Volume == "" {
		return disk.Machine + ".scratch"
	}
	return disk.Volume
}

// passphrase returns the function that gets a disk's passphrase. The result stays in memory until ForgetPassphrases, so
// that a running machine can reboot while its KMS key is disabled.
func (m *Manager) passphrase(ctx context.Context, disk volumekeys.Disk) volume.Passphrase {
	return func() ([]byte, error) {
		m.mu.Lock()
		known := m.passphrases[disk]
		m.mu.Unlock()
		if known != nil {
			return known, nil
		}
		fetched, err := m.opts.Passphrase(ctx, disk)
		if err != nil {
			return nil, err
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.passphrases[disk] = fetched
		return fetched, nil
	}
}

// ForgetPassphrases drops the passphrases of a machine's disks, except those to keep. "" is its scratch disk.
func (m *Manager) ForgetPassphrases(machine string, keep []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.passphrases, func(disk volumekeys.Disk, passphrase []byte) bool {
		forget := disk.Machine == machine && !slices.Contains(keep, disk.Volume)
		if forget {
			clear(passphrase)
		}
		return forget
	})
}

func (m *Manager) openEncrypted(ctx context.Context, disk volumekeys.Disk, file string) (string, error) {
	return m.opts.Mapper.Open(ctx, mappingName(disk), file, m.passphrase(ctx, disk))
}

// closeEncrypted closes a volume if it is encrypted and the machine holds it.
func (m *Manager) closeEncrypted(ctx context.Context, name, machine string) error {
	cached := records.Find[machinesapi.Volume](m.opts.Records.Snapshot(machinesapi.StorageScope), name)
	if cached == nil || cached.Key.IsZero() {
		return nil
	}
	// The cached record may be from before an earlier Release, and another machine may have opened the volume since.
	state, err := m.read(ctx)
	if err != nil {
		return err
	}
	if v := records.Find[machinesapi.Volume](state, name); v == nil || v.Node != m.opts.Node || v.Holder != machine {
		return nil
	}
	return m.opts.Mapper.Close(ctx, mappingName(volumekeys.Disk{Machine: machine, Volume: name}))
}

// Broken reports whether an encrypted or replicated disk of a machine has stopped working. volume is "" for its scratch
// disk.
func (m *Manager) Broken(machine, volume string) bool {
	if at := (attachment{volume: volume, machine: machine}); m.isReplicated(at) {
		v := records.Find[machinesapi.Volume](m.opts.Records.Snapshot(machinesapi.StorageScope), volume)
		return m.attachments.client(at) != "" && !m.works(at, v)
	}
	return m.opts.Mapper.Broken(mappingName(volumekeys.Disk{Machine: machine, Volume: volume}))
}

// OpenScratch creates or grows the encrypted scratch disk of a machine, and returns the path of its plaintext.
func (m *Manager) OpenScratch(ctx context.Context, machine string, size int64) (string, error) {
	m.clean()
	disk := volumekeys.Disk{Machine: machine}
	err := m.scratch.Grow(machine, size+luks.HeaderSize)
	if errors.Is(err, fs.ErrNotExist) {
		err = m.createScratch(ctx, disk, size)
	}
	if err != nil {
		return "", err
	}
	return m.openEncrypted(ctx, disk, m.scratch.Path(machine))
}

func (m *Manager) createScratch(ctx context.Context, disk volumekeys.Disk, size int64) error {
	draft, err := m.scratch.Create(disk.Machine, size+luks.HeaderSize)
	if err != nil {
		return err
	}
	defer draft.Close()
	if err := draft.RestoreEncrypted(ctx, m.opts.Blobs, "", m.passphrase(ctx, disk)); err != nil {
		return err
	}
	return draft.Commit()
}

// CloseScratch closes the encrypted scratch disk of a machine that does not run, and deletes it if remove is set. A
// machine without one is no error.
func (m *Manager) CloseScratch(ctx context.Context, machine string, remove bool) error {
	if err := m.opts.Mapper.Close(ctx, mappingName(volumekeys.Disk{Machine: machine})); err != nil || !remove {
		return err
	}
	return m.scratch.Remove(machine)
}

// RemoveScratchDisks deletes all encrypted scratch disks in the directory of a Manager that is not running.
func RemoveScratchDisks(dir string) error { return os.RemoveAll(filepath.Join(dir, scratchDir)) }
