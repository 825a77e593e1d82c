package node

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// JetStream can be told how much it may store, and then refuses every write alike, those of leases and deletions too;
// one that fails for lack of space stops the whole stream. So its own limit is out of reach, and the node looks after
// the disk: it keeps a file as large as the reserve, and gives it back piece by piece when the disk fills up, whoever
// fills it. What makes something new is refused earlier, while the reserve is whole; see Disk.Full.
//
// A program that keeps writing takes whatever is released. So the second half of the reserve is released only when the
// node needs it; see makeRoom. And each stream has some space of its own in advance, behind the end of the file that
// it appends to: its next writes need no free space, except on Btrfs.

const (
	// storeLimit is JetStream's own, in bytes, more than any disk has.
	storeLimit = 1 << 50
	// The reserve is a tenth of the disk within these bounds, in bytes.
	minReserve = 4 << 20
	maxReserve = 256 << 20
	// reserveSteps are the pieces that the reserve is given back in: as much as one is kept free for the store.
	reserveSteps = 4
	// diskFilling is the part of the disk that is used when a person should know, and diskCalm how much less it must be
	// before it counts as less full again.
	diskFilling = 0.8
	diskCalm    = 0.02
	// ahead is what a stream has in advance, in bytes: an hour of renewals, and more. On a small disk it is a part of
	// the reserve, one in aheadShare.
	ahead      = 512 << 10
	aheadShare = 64
)

// Disk is the file system that has the store. Sizes are in bytes.
type Disk struct {
	// Size is what users of the machine can have of it.
	Size int64 `json:"size"`
	// Free is what is left beside the reserve.
	Free int64 `json:"free"`
	// Reserve is kept for leases, deletions and what is under way.
	Reserve int64 `json:"reserve"`
	// Held is the part of the reserve that the disk still has.
	Held int64 `json:"held"`
	// SyncSeconds is how long a synced write takes. Only a cluster's members measure it.
	SyncSeconds float64 `json:"sync_seconds,omitempty"`
	// StorePaused is set while the node's copy of the store is out of use, because the disk is too slow.
	StorePaused bool `json:"store_paused,omitempty"`
}

// Used is the part of the disk that is used, with the reserve, from 0 to 1: what df says while the reserve is whole.
func (d Disk) Used() float64 {
	if d.Size <= 0 {
		return 0
	}
	return 1 - float64(d.Free)/float64(d.Size)
}

// Filling reports whether the disk is so full that somebody should look after it.
func (d Disk) Filling() bool { return d.Used() >= diskFilling || d.Full() }

// Full reports whether only small writes should be accepted: only as much as the reserve is free beside it.
func (d Disk) Full() bool { return d.Size > 0 && d.Free < d.Reserve }

// newDisk takes what can be had on the disk, of a size, with what the node holds of it.
func newDisk(size, available int64) Disk {
	d := Disk{Size: size, Reserve: min(max(size/10, minReserve), maxReserve)}
	d.Free = max(0, available-d.Reserve)
	d.Held = min(max(0, available-d.Reserve/reserveSteps), d.Reserve)
	return d
}

// BlobReserve is how much blobs leave free on a disk of a size: more than Disk.Full asks for, so that uploads alone
// never make the other services refuse calls.
func BlobReserve(size int64) int64 { return newDisk(size, 0).Reserve * 3 / 2 }

// SmallObject is the size, in bytes, of the largest object that is not bulk data.
const SmallObject = 256 << 10

// BulkReserve is how much bulk data leaves free on a disk of a size: BlobReserve, and room for a full audit log. On a
// small disk that is twice its limit, because the store frees trimmed events late.
func BulkReserve(size int64) int64 { return BlobReserve(size) + min(size/10, 1<<30) }

// SmallBlobReserve is how much small objects and log chunks leave free on a disk of a size.
func SmallBlobReserve(size int64) int64 { return newDisk(size, 0).Reserve / 2 }

// Headroom is how many bytes are left for small writes. At 0, only removals are accepted.
func (d Disk) Headroom() int64 { return max(0, d.Free-d.Reserve/reserveSteps) }

// reserve is the file that holds a part of the disk.
type reserve struct {
	// blocks belongs to reachAhead.
	blocks lastBlocks

	dir, path string
	log       *slog.Logger
	// off holds no space and reports a disk of unknown size, which is never rationed.
	off bool

	// resizing is held while the file is measured and changed.
	resizing sync.Mutex

	mu   sync.Mutex
	disk Disk // protected by mu

	// What was last logged: how full the disk was (see diskLevel), and why nothing could be held.
	told  int
	fault string
}

func newReserve(dataDir string, log *slog.Logger) *reserve {
	return &reserve{dir: dataDir, path: filepath.Join(dataDir, "nats", "reserve"), log: log}
}

// state is the disk at the last look.
func (r *reserve) state() Disk {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.disk
}

// keep looks at the disk, and makes the file as large as the disk allows.
func (r *reserve) keep() {
	if r.off {
		return
	}
	disk, err := r.fit()
	fault := ""
	if err != nil {
		fault = err.Error()
	}
	if fault != "" && fault != r.fault {
		r.log.Warn("cannot monitor the store's disk", "error", err)
	}
	r.fault = fault
	r.mu.Lock()
	r.disk = disk
	r.mu.Unlock()
	level := diskLevel(disk, r.told)
	if level == r.told {
		return
	}
	attrs := []any{"dir", r.dir, "used_percent", int(100 * disk.Used()), "free_bytes", disk.Free, "size_bytes", disk.Size}
	switch level {
	case diskIsFull:
		r.log.Error("disk is full: rejecting new data; reads, deletions and leases continue", attrs...)
	case diskFills:
		r.log.Warn("disk is filling up", attrs...)
	default:
		r.log.Info("the disk has space again", attrs...)
	}
	r.told = level
}

// How full a disk is.
const (
	diskIsWell = iota
	diskFills
	diskIsFull
)

// diskLevel says how full the disk is. It does not go back and forth with a disk that is at the edge.
func diskLevel(d Disk, before int) int {
	calmer := d
	calmer.Free -= int64(diskCalm * float64(d.Size))
	switch {
	case d.Full(), before == diskIsFull && calmer.Full():
		return diskIsFull
	case d.Filling(), before >= diskFills && calmer.Filling():
		return diskFills
	}
	return diskIsWell
}

// measure returns the disk with the reserve that it has space for, the size of the file, and the free space.
func (r *reserve) measure() (disk Disk, held, free int64, err error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(r.dir, &stat); err != nil {
		return Disk{}, 0, 0, err
	}
	info, err := os.Stat(r.path)
	if err == nil {
		held = info.Size()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return Disk{}, 0, 0, err
	}
	block := int64(stat.Bsize)
	free = int64(stat.Bavail) * block
	return newDisk(int64(stat.Blocks-stat.Bfree)*block+free, free+held), held, free, nil
}

// fit makes the file as large as the disk allows, but does not release its second half.
func (r *reserve) fit() (Disk, error) {
	r.resizing.Lock()
	defer r.resizing.Unlock()
	disk, held, _, err := r.measure()
	if err != nil {
		return Disk{}, err
	}
	if held > 0 && hasLargeExtents(r.path) {
		if err := r.resize(held, 0); err != nil {
			disk.Held = held
			return disk, fmt.Errorf("replace the reserve: %w", err)
		}
		if disk, held, _, err = r.measure(); err != nil {
			return Disk{}, err
		}
	}
	disk.Held = max(disk.Held, min(held, disk.Reserve/2))
	change, atEnd := disk.Held-held, disk.Held == disk.Reserve/2 || disk.Held == disk.Reserve
	if step := disk.Reserve / reserveSteps / 4; change == 0 || !atEnd && change < step && change > -step {
		disk.Held = held
		return disk, nil
	}
	if err := r.resize(held, disk.Held); err != nil {
		disk.Held = held
		return disk, fmt.Errorf("reserve disk space: %w", err)
	}
	return disk, nil
}

// resize takes or gives back space. The file has all of its blocks, as no other way keeps others from them.
func (r *reserve) resize(from, to int64) error {
	if err := os.MkdirAll(filepath.Dir(r.path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(r.path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	if isBtrfs(r.dir) {
		return errors.Join(resizeOnBtrfs(f, from, to), f.Close())
	}
	if to < from {
		return errors.Join(f.Truncate(to), f.Close())
	}
	err = unix.Fallocate(int(f.Fd()), 0, 0, to)
	if err != nil {
		err = errors.Join(err, f.Truncate(from)) // a part may have been taken
	}
	return errors.Join(err, f.Close())
}

// reachAhead gives each stream the space for its next writes. A file system that cannot do that goes without.
func (r *reserve) reachAhead() {
	if r.off {
		return
	}
	want := min(ahead, r.state().Reserve/aheadShare)
	for _, file := range r.blocks.find(r.dir) {
		var stat unix.Stat_t
		if unix.Stat(file, &stat) != nil || stat.Blocks*512-stat.Size >= want/2 {
			continue
		}
		f, err := os.OpenFile(file, os.O_WRONLY, 0)
		if err != nil {
			continue // the server has removed it
		}
		_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, stat.Size, want)
		_ = f.Close() // nothing was written
	}
}
