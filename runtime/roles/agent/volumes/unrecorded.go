package volumes

import (
	"context"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// unrecordedDisk is a new file or image that its volume's record does not name yet. It never will if the machine is
// terminated while it starts. Deleting the volume then leaves the disk, and so does the sweep, which cannot know that
// it is unused. A failed Acquire must not remove it either, because its write may still take effect.
type unrecordedDisk struct {
	volume, name string
	isImage      bool
}

// removeWithVolume has the disk removed if its volume is deleted before it is recorded.
func (m *Manager) removeWithVolume(disk unrecordedDisk) {
	m.mu.Lock()
	m.unrecorded[disk] = true
	m.mu.Unlock()
	m.Changed()
}

func (m *Manager) addUnrecordedTasks(tasks map[task]func(context.Context, string) error, state *records.Snapshot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for disk := range m.unrecorded {
		switch v := records.Find[machinesapi.Volume](state, disk.volume); {
		case v == nil:
			tasks[task{"remove unrecorded", disk.name}] = func(ctx context.Context, _ string) error {
				return m.removeUnrecorded(ctx, disk)
			}
		case v.Image == disk.name, m.hasFile(v) && fileName(v) == disk.name:
			delete(m.unrecorded, disk)
		}
	}
}

func (m *Manager) removeUnrecorded(ctx context.Context, disk unrecordedDisk) error {
	done, err := m.turns.Take(ctx, disk.volume)
	if err != nil {
		return err
	}
	defer done()
	state, err := m.read(ctx)
	if err != nil || records.Find[machinesapi.Volume](state, disk.volume) != nil {
		return err
	}
	if disk.isImage {
		err = m.opts.Pool.Remove(ctx, disk.name)
	} else {
		err = m.files.Remove(disk.name)
	}
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.unrecorded, disk)
	return nil
}
