package node

import "fmt"

// workingRoom is the free space, in bytes, with which the store can start, stage a batch and compact a block.
const workingRoom = 4 << 20

// roomUse is a reason to release a part of the reserve's second half. Each use leaves some of it for the next more
// important one, because another program may take everything that is released.
type roomUse int

const (
	forFailedStore roomUse = iota
	forDeletion
	forStart
)

// heldAfter returns how much of the reserve remains once a use has its working room.
func (u roomUse) heldAfter(reserve, held, free int64) int64 {
	floor := held / 2 // there may be another start
	switch u {
	case forFailedStore:
		floor = reserve / 4
	case forDeletion:
		floor = reserve / 8
	}
	missing := min(workingRoom, reserve/reserveSteps) - free
	return min(held, max(held-missing, floor))
}

// makeRoom releases a part of the reserve if the disk lacks the working room. Without it the use may still succeed, so
// a failure is only logged.
func (r *reserve) makeRoom(use roomUse) {
	r.resizing.Lock()
	defer r.resizing.Unlock()
	disk, held, free, err := r.measure()
	if err != nil {
		return // keep reports it
	}
	if after := use.heldAfter(disk.Reserve, held, free); after < held {
		if err := r.resize(held, after); err != nil {
			r.log.Warn("cannot release reserved disk space", "error", err)
		}
	}
}

// MakeRoomForDeletion frees the space that the store needs for a deletion on a full disk. A write that fails for lack
// of space would stop the whole stream until the server has restarted.
func (n *NATSServer) MakeRoomForDeletion() { n.reserve.makeRoom(forDeletion) }

// explainFullDisk replaces the error of a failed start if the disk is full. The server then reports streams as
// unreadable that are intact, and the operator must not be told to replace them.
func (n *NATSServer) explainFullDisk(err error) error {
	_, _, free, measureErr := n.reserve.measure()
	if measureErr != nil || free >= roomProbe || n.diskTakesWrites() == nil {
		return err
	}
	n.opts.Log.Debug("the start failed on a full disk", "error", err)
	return fmt.Errorf("the disk of %s is full and its reserve is used up: free %d MiB and start again",
		n.reserve.dir, workingRoom>>20)
}
