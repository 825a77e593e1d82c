package volumes

import (
	"context"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/volume"
)

// Collector finds the files that a crash has left on this node.
func (m *Manager) Collector() machinesapi.Collector {
	return machinesapi.Collector{Name: "volumes.files", Local: true, Find: m.findGarbage}
}

func (m *Manager) findGarbage(ctx context.Context) (found []machinesapi.Garbage, err error) {
	// A record is written before its file, so the files are listed first.
	files, err := m.files.List()
	if err != nil {
		return nil, err
	}
	captures, err := m.captures.List()
	if err != nil || len(files)+len(captures) == 0 {
		return nil, err
	}
	state, err := m.read(ctx)
	if err != nil {
		return nil, err
	}
	add := func(store *volume.Store, kind, name, reason string) {
		size, _ := store.Size(name) // it only informs; Remove reports what is wrong with the file
		found = append(found, machinesapi.Garbage{
			Kind: kind, ID: name, Reason: reason, Bytes: size,
			Remove: func(context.Context) error { return store.Remove(name) },
		})
	}
	for _, file := range files {
		name, count, _ := strings.Cut(file, ".")
		moves, err := strconv.ParseUint(count, 10, 64)
		switch v := records.Find[machinesapi.Volume](state, name); {
		case err != nil: // not a file of the manager's
		case v == nil:
			add(m.files, "volume file", file, "its volume does not exist")
			found[len(found)-1].Manual = true
		case moves < v.Moves:
			add(m.files, "volume file", file, "its volume has moved")
		}
	}
	for _, name := range captures {
		if s := records.Find[machinesapi.Snapshot](state, name); s == nil || !s.Ended.IsZero() {
			add(m.captures, "snapshot file", name, "its snapshot has finished")
		}
	}
	return found, nil
}
