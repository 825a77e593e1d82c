package storecheck

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"
)

// parallelSyncs lets the file system commit several files together.
const parallelSyncs = 16

// Sync makes all files of the store durable, for a server that does not sync its writes.
func (s Store) Sync() error {
	var syncs errgroup.Group
	syncs.SetLimit(parallelSyncs)
	err := filepath.WalkDir(s.Dir, func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			syncs.Go(func() error { return unlessRemoved(syncPath(path)) })
		}
		return unlessRemoved(err)
	})
	return errors.Join(err, syncs.Wait(), syncPath(filepath.Dir(s.Dir)))
}

// unlessRemoved ignores the error for a file that a running server has deleted meanwhile.
func unlessRemoved(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// DiscardIfMarked deletes all other streams if the store has the stream marker. The server must not be running.
func (s Store) DiscardIfMarked(marker string) error {
	streams, err := s.streams()
	if err != nil || !slices.Contains(streams, marker) {
		return err
	}
	for _, stream := range streams {
		if stream == marker {
			continue
		}
		if err := os.RemoveAll(s.streamDir(stream)); err != nil {
			return err
		}
	}
	return syncPath(s.streamsDir())
}
