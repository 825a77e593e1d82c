package volumes

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// unrecordedSuffix ends the name of an empty file that marks a volume's file as unrecorded across a restart. Images
// have no marker, because another node may use one while this node is down.
const unrecordedSuffix = ".unrecorded"

// unrecordedImageAge is how long an unrecorded image counts as unused. A node that is cut off for longer could have
// missed both its use and a restore that dropped its record.
const unrecordedImageAge = 5 * time.Minute

// unrecordedDisk is a new file or image that its volume's record does not name yet. It never will if the machine is
// terminated while it starts. Deleting the volume then leaves the disk, and so does the sweep, which cannot know that
// it is unused. A failed Acquire must not remove it either, because its write may still take effect.
type unrecordedDisk struct {
	volume, name string
	isImage      bool
}

func unrecordedFile(name string) unrecordedDisk {
	return unrecordedDisk{volume: strings.TrimSuffix(name, filepath.Ext(name)), name: name}
}

func (m *Manager) markerPath(file string) string {
	return filepath.Join(m.opts.Dir, file+unrecordedSuffix)
}

// trackUnrecorded has a disk removed if its volume is deleted before the disk is recorded.
func (m *Manager) trackUnrecorded(disk unrecordedDisk) {
	m.mu.Lock()
	m.unrecorded[disk] = time.Now()
	m.mu.Unlock()
	m.Changed()
}

func (m *Manager) markUnrecorded(file string) error {
	m.trackUnrecorded(unrecordedFile(file))
	return os.WriteFile(m.markerPath(file), nil, 0o600)
}

func (m *Manager) loadUnrecorded() error {
	entries, err := os.ReadDir(m.opts.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if file, isMarker := strings.CutSuffix(entry.Name(), unrecordedSuffix); isMarker {
			m.trackUnrecorded(unrecordedFile(file))
		}
	}
	return err
}

// forgetUnrecorded must succeed before a guest gets the disk.
func (m *Manager) forgetUnrecorded(disk unrecordedDisk) error {
	if !disk.isImage {
		if err := removeDurably(m.markerPath(disk.name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.unrecorded, disk)
	return nil
}

func removeDurably(path string) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func (m *Manager) usesDisk(v *machinesapi.Volume, disk unrecordedDisk) bool {
	return v.Image == disk.name || m.hasFile(v) && fileName(v) == disk.name
}

func (m *Manager) addUnrecordedTasks(tasks map[task]func(context.Context, string) error, state *records.Snapshot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for disk := range m.unrecorded {
		if v := records.Find[machinesapi.Volume](state, disk.volume); v == nil || m.usesDisk(v, disk) {
			tasks[task{"unrecorded disk", disk.name}] = func(ctx context.Context, _ string) error {
				return m.resolveUnrecorded(ctx, disk)
			}
		}
	}
}

// resolveUnrecorded removes a disk whose volume was deleted, and stops tracking one that was recorded.
func (m *Manager) resolveUnrecorded(ctx context.Context, disk unrecordedDisk) error {
	done, err := m.turns.Take(ctx, disk.volume)
	if err != nil {
		return err
	}
	defer done()
	m.mu.Lock()
	since, tracked := m.unrecorded[disk]
	m.mu.Unlock()
	if !tracked {
		return nil
	}
	state, err := m.read(ctx)
	if err != nil {
		return err
	}
	switch v := records.Find[machinesapi.Volume](state, disk.volume); {
	case v == nil:
		err = m.removeIfUnused(ctx, disk, since)
	case !m.usesDisk(v, disk):
		return nil
	}
	if err != nil {
		return err
	}
	return m.forgetUnrecorded(disk)
}

// removeIfUnused leaves a disk that a guest may have written to the operator.
func (m *Manager) removeIfUnused(ctx context.Context, disk unrecordedDisk, since time.Time) error {
	if disk.isImage && time.Since(since) > unrecordedImageAge || !disk.isImage && !m.predatesMarker(disk.name) {
		return nil
	}
	m.opts.Log.Info("removing the unused disk of a deleted volume", "disk", disk.name)
	if disk.isImage {
		return m.opts.Pool.Remove(ctx, disk.name)
	}
	return m.files.Remove(disk.name)
}

// predatesMarker reports whether a file is unchanged since it was marked. Release 0.3 uses it and leaves the marker.
func (m *Manager) predatesMarker(file string) bool {
	data, err := os.Stat(m.files.Path(file))
	if err != nil {
		return false
	}
	marker, err := os.Stat(m.markerPath(file))
	return err == nil && !data.ModTime().After(marker.ModTime())
}
