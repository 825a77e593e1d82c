package kvsync

import "time"

// Aligner is an optional interface for stores that sync simultaneous writes together. Renewals and waiters' reads are
// then brought forward to multiples of the tick on the wall clock. They are never delayed, so a wrong clock costs only
// the saving.
type Aligner interface {
	// Tick returns the interval to align to, or 0 for none.
	Tick() time.Duration
}

// aligned returns start plus wait, or the store's last tick before that if it leaves at least half of the wait.
func (c *leaseConfig) aligned(start time.Time, wait time.Duration) time.Time {
	due := start.Add(wait)
	aligner, ok := c.store.(Aligner)
	if !ok || aligner.Tick() <= 0 || wait < aligner.Tick() {
		return due
	}
	if early := time.Duration(due.UnixNano()) % aligner.Tick(); early > 0 && early <= wait/2 {
		return due.Add(-early)
	}
	return due
}
