package shim

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path"

	"github.com/mulgadc/spinifex/providers/container"
)

// AddUnsynced is Add without the wait for the disk, so a power cut may lose a container that was never started. The
// driver must start it within WhileSyncing, and call DropTorn when it opens the Set.
func (s *Set) AddUnsynced(spec container.Spec) error {
	return s.add(spec, false, func(string) error { return nil })
}

// AddUnsyncedWith is AddWith without the wait for the disk.
func (s *Set) AddUnsyncedWith(spec container.Spec, fill func(dir string) error) error {
	return s.add(spec, false, fill)
}

// WhileSyncing calls start while a container's Spec is written to disk, and waits for both.
func (s *Set) WhileSyncing(id string, start func() error) error {
	f, err := os.Open(path.Join(s.Dir(id), "spec.json"))
	if err != nil {
		return err
	}
	synced := make(chan error, 1)
	go func() { synced <- errors.Join(f.Sync(), f.Close()) }()
	return errors.Join(start(), <-synced)
}

// DropTorn removes the containers whose Spec had not reached the disk before a power cut.
func (s *Set) DropTorn() error {
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		text, readErr := os.ReadFile(path.Join(s.Dir(e.Name()), "spec.json"))
		torn := readErr == nil && !json.Valid(text)
		if torn && container.CheckID(e.Name()) == nil {
			if err := s.remove(e.Name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return err
}
