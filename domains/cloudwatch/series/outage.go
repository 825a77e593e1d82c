package series

import (
	"maps"
	"slices"
	"time"
)

const (
	// outageMargin is how much older than an outage the points are that it keeps out. Points are sent after their time,
	// and a daemon notices an outage only when it reads or checks its health.
	outageMargin = 2 * 60
	// outageMemory is how long the gap that an outage has left still fails reads.
	outageMemory = 15 * 60
	// everyAccount is the key of an outage that affects all metrics, and not only one account's custom metrics.
	everyAccount = ""
)

// outage is a time in which this daemon saw that new points were rejected, in Unix seconds.
type outage struct{ first, last int64 }

// noteOutages records which accounts cannot write now.
func (s *Store) noteOutages() {
	diskFull := s.options.DiskFull()
	rationed := s.options.Rationed()
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	note := func(account string) {
		o, known := s.outages[account]
		if !known {
			o.first = now
		}
		s.outages[account] = outage{first: o.first, last: now}
	}
	maps.DeleteFunc(s.outages, func(_ string, o outage) bool { return now > o.last+outageMemory })
	if diskFull || s.head.isFull() {
		note(everyAccount)
	}
	for _, account := range rationed {
		note(account)
	}
	for account := range s.head.manifest.Full {
		note(account)
	}
	if s.head.isUnderPressure() {
		for account := range s.head.charges {
			if s.head.throttles(account) {
				note(account)
			}
		}
	}
}

// noteOverflow records that the stream has dropped the metrics that were reported between two times.
func (s *Store) noteOverflow(from, to time.Time) {
	s.mu.Lock()
	lost := outage{first: from.Unix(), last: to.Unix()}
	if o, known := s.outages[everyAccount]; known {
		lost = outage{first: min(o.first, lost.first), last: max(o.last, lost.last)}
	}
	s.outages[everyAccount] = lost
	continues := s.now() < s.overflowed+60
	s.overflowed = s.now()
	s.mu.Unlock()
	if !continues {
		s.logger.Warn("reported metrics were dropped before they were stored", "from", from, "to", to)
	}
}

// isIncomplete reports whether a result may lack points that were rejected, or that still wait to be copied.
func (s *Store) isIncomplete(account string, id identity, a *aggregator) bool {
	if s.ingestBehind.Load() {
		return true
	}
	s.noteOutages()
	s.mu.Lock()
	outages := []outage{s.outages[everyAccount]}
	if id.custom() {
		outages = append(outages, s.outages[account])
	}
	s.mu.Unlock()
	return slices.ContainsFunc(outages, a.isAffected)
}

// isAffected reports whether the query overlaps an outage that continues, or one that has left a period empty.
func (a *aggregator) isAffected(o outage) bool {
	from := max(o.first-outageMargin, a.start)
	to := min(o.last, a.end-1)
	if from > to {
		return false
	}
	if o.last >= a.now {
		return true
	}
	first := (from - a.start) / a.period
	last := (to - a.start) / a.period
	filled := map[int64]bool{}
	for key := range a.periods {
		if first <= key.index && key.index <= last {
			filled[key.index] = true
		}
	}
	return int64(len(filled)) <= last-first
}
