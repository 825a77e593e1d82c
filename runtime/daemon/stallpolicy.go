package daemon

import "time"

const (
	// stallConfirmation outlasts the other nodes' probes, in case their disks have stalled at the same time.
	stallConfirmation = 4 * time.Second
	// needPolls in a row end a pause, so that one late response of a busy node does not.
	needPolls = 2
	// The first pause of the store lasts at least minStorePause. That doubles with each relapse.
	minStorePause = 30 * time.Second
	// After maxStorePause the store is tried again, however slow the disk seems.
	maxStorePause = time.Hour
)

// stallReport is what one poll has found.
type stallReport struct {
	paused bool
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
	// holdUntil leaves a cluster that has needed this node some time to recover.
	holdUntil time.Time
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
	if !r.stalled {
		s.stalledSince = time.Time{}
		return false
	}
	if s.stalledSince.IsZero() {
		s.stalledSince = now
	}
	if !r.spare || now.Sub(s.stalledSince) < stallConfirmation || now.Before(s.holdUntil) {
		return false
	}
	if now.Sub(s.resumedAt) > maxStorePause {
		s.minPause = 0
	}
	s.minPause = min(max(2*s.minPause, minStorePause), maxStorePause)
	s.stalledSince = time.Time{}
	s.pausedAt = now
	return true
}

func (s *stallPolicy) endsPause(now time.Time, keepsUp func() bool) bool {
	length := now.Sub(s.pausedAt)
	switch {
	case s.neededPolls >= needPolls:
		s.holdUntil = now.Add(s.minPause)
	case length >= maxStorePause:
	case s.neededPolls > 0 || length < s.minPause || !keepsUp():
		return false
	}
	s.resumedAt = now
	return true
}
