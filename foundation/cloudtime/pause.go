package cloudtime

import "time"

// Pause is the time for which a restored cloud's schedules and deliveries stand still. Whatever waits for them must not
// age meanwhile. The zero Pause is that of a cloud that has never been paused.
type Pause struct {
	// Backup is the time of the restored backup, from which the pause counts.
	Backup time.Time `json:"backup,omitzero"`
	// Restored is the time of the restore.
	Restored time.Time `json:"restored,omitzero"`
	// Resumed is zero while the pause lasts.
	Resumed time.Time `json:"resumed,omitzero"`
}

// Active reports whether the pause still lasts.
func (p Pause) Active() bool { return !p.Restored.IsZero() && p.Resumed.IsZero() }

// Overlap returns how much of the time between start and now belongs to the pause.
func (p Pause) Overlap(start, now time.Time) time.Duration {
	if p.Restored.IsZero() {
		return 0
	}
	if start.Before(p.Backup) {
		start = p.Backup
	}
	if !p.Active() && p.Resumed.Before(now) {
		now = p.Resumed
	}
	return max(0, now.Sub(start))
}

// SetPause replaces the Clock's pause.
func (c *Clock) SetPause(p Pause) { c.pause.Store(&p) }

// Pause returns the cloud's pause, also after it has ended.
func (c *Clock) Pause() Pause {
	if c == nil {
		return Pause{}
	}
	if p := c.pause.Load(); p != nil {
		return *p
	}
	return Pause{}
}

// Deadline returns when something that has waited for its delivery since start reaches an age. A pause does not count.
func (c *Clock) Deadline(start time.Time, age time.Duration) time.Time {
	return start.Add(age).Add(c.Pause().Overlap(start, c.Now()))
}

// Remaining returns the time until the Deadline, by the cloud's time. A delivery must not be dropped by the wall clock:
// it may finish, and be acknowledged, after a step of the clock and before its loop is suspended.
func (c *Clock) Remaining(start time.Time, age time.Duration) time.Duration {
	return c.Deadline(start, age).Sub(c.Now())
}

// Expired reports whether the Deadline has passed by the cloud's time, not counting an unconfirmed jump.
func (c *Clock) Expired(start time.Time, age time.Duration) bool {
	return c.JumpHold().ExpiryTimeOf(start, c.Now()).After(c.Deadline(start, age))
}
