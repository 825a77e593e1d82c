package functions

import (
	"errors"
	"log/slog"
	"os"
	"sync"

	"github.com/mulgadc/spinifex/providers/machine/loopfs"
)

// tmpDisks creates the disks for /tmp. They are sparse, so it promises no more than the node's free space.
type tmpDisks struct {
	dir     string
	log     *slog.Logger
	scratch loopfs.Scratch

	mu       sync.Mutex
	promised int64
	// failing is set after a logged failure, until the next success.
	failing bool
}

// create returns a disk and a function to call when its sandbox has ended. The disk is nil if /tmp must be in memory.
func (t *tmpDisks) create(size int64) (disk *os.File, release func()) {
	err := t.promise(size)
	if err == nil {
		if disk, err = t.scratch.Create(t.dir, size); err != nil {
			t.release(size)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil && !t.failing {
		t.log.Warn("functions have /tmp in memory, where it counts against their limit", "error", err)
	}
	t.failing = err != nil
	if err != nil {
		return nil, func() {}
	}
	return disk, func() { t.release(size) }
}

func (t *tmpDisks) promise(size int64) error {
	if err := os.MkdirAll(t.dir, 0o700); err != nil {
		return err
	}
	spare, err := spareBytes(t.dir)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.promised+size > spare {
		return errors.New("the data directory has too little free space")
	}
	t.promised += size
	return nil
}

func (t *tmpDisks) release(size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.promised -= size
}
