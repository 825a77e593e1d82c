package daemon

import "time"

const (
	// stallConfirmation outlasts the other nodes' probes, in case their disks have stalled at the same time.
	stallConfirmation = 4 * time.Second
	// needPolls is the number of consecutive polls that must need this node before a pause ends. A single poll may
	// have missed a busy node's response.
	needPolls = 2
	// The first pause of the store lasts at least minStorePause. That doubles with each relapse.
	minStorePause = 30 * time.Second
	// After maxStorePause the store is tried again, however slow the disk seems.
	maxStorePause = time.Hour
)

// stallReport is what one poll has found.
type stallReport struct {
	paused bool
	// resuming means that a pause has ended, but the server has not restarted yet.
	resuming bool
	// slow means that a majority of the disks is much faster.
	slow bool
	// stalled means that the disk is also too slow for the server.
	stalled bool
	// spare means that the cluster works without this node's copy of the store.
	spare bool
}

// stallPolicy decides when a member does not use its copy of the store.
type stallPolicy struct {
	stalledSince time.Time // zero unless the latest poll has found a stall
	neededPolls  int       // the latest polls in a row at which the cluster needed this node
	pausedAt     time.Time
	resumedAt    time.Time
	// hold delays the next pause from resumedAt, so that a cluster that has needed this node can recover.
	hold time.Duration
	// minPause is the least length of the latest pause.
	minPause time.Duration
}

// shouldPause reports whether the store should be paused from now on. keepsUp tests the disk.
func (s *stallPolicy) shouldPause(now time.Time, r stallReport, keepsUp func() bool) bool {
	s.neededPolls++
	if r.spare {
		s.neededPolls = 0
	}
	if r.paused {
		return !s.endsPause(now, keepsUp)
	}
	if r.resuming {
		s.resumedAt = now
	}
	if !r.stalled || r.resuming {
		s.stalledSince = time.Time{}
		return false
	}
	if s.stalledSince.IsZero() {
		s.stalledSince = now
	}
	if !r.spare || now.Sub(s.stalledSince) < stallConfirmation || now.Sub(s.resumedAt) < s.hold {
		return false
	}
	if now.Sub(s.resumedAt) > maxStorePause {
		s.minPause = 0
	}
	s.minPause = min(max(2*s.minPause, minStorePause), maxStorePause)
	s.stalledSince = time.Time{}
	s.hold = 0
	s.pausedAt = now
	return true
}

func (s *stallPolicy) endsPause(now time.Time, keepsUp func() bool) bool {
	length := now.Sub(s.pausedAt)
	switch {
	case s.neededPolls >= needPolls:
		s.hold = s.minPause
	case length >= maxStorePause:
	case s.neededPolls > 0 || length < s.minPause || !keepsUp():
		return false
	}
	s.resumedAt = now
	return true
}
