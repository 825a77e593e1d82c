package daemon

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// stallRun polls a policy once a second.
type stallRun struct {
	policy  stallPolicy
	now     time.Time
	paused  bool
	keepsUp bool
}

func newStallRun() *stallRun { return &stallRun{now: time.Unix(1e9, 0)} }

// poll repeats a report until the store is paused or resumed, or for limit. It returns how long that took.
func (r *stallRun) poll(report stallReport, limit time.Duration) time.Duration {
	start := r.now
	report.paused = r.paused
	for r.paused == report.paused && r.now.Sub(start) < limit {
		r.now = r.now.Add(time.Second)
		r.paused = r.policy.shouldPause(r.now, report, func() bool { return r.keepsUp })
	}
	return r.now.Sub(start)
}

func (r *stallRun) stall(t *testing.T) {
	assert.Equal(t, time.Second+stallConfirmation, r.poll(stallReport{stalled: true, spare: true}, time.Minute))
	assert.True(t, r.paused)
}

func TestStallPolicy_IgnoresShortStalls(t *testing.T) {
	r := newStallRun()
	for range 5 {
		r.poll(stallReport{stalled: true, spare: true}, stallConfirmation)
		r.poll(stallReport{}, time.Second)
		assert.False(t, r.paused)
	}
}

func TestStallPolicy_KeepsStoreThatIsNeeded(t *testing.T) {
	r := newStallRun()
	r.poll(stallReport{stalled: true}, time.Minute)
	assert.False(t, r.paused)
	assert.Equal(t, time.Second, r.poll(stallReport{stalled: true, spare: true}, time.Minute))
}

func TestStallPolicy_ResumesStoreThatIsNeeded(t *testing.T) {
	r := newStallRun()
	r.stall(t)
	r.now = r.now.Add(time.Minute) // tests of the disk delay the polls
	r.poll(stallReport{}, time.Second)
	r.poll(stallReport{spare: true}, time.Second)
	assert.True(t, r.paused, "after one late response")
	assert.Equal(t, needPolls*time.Second, r.poll(stallReport{}, time.Minute))
	assert.Equal(t, minStorePause, r.poll(stallReport{stalled: true, spare: true}, time.Hour), "until the next pause")
}

func TestStallPolicy_HoldBeginsAfterRestart(t *testing.T) {
	r := newStallRun()
	r.stall(t)
	r.poll(stallReport{}, time.Minute)
	r.poll(stallReport{resuming: true, stalled: true, spare: true}, 2*minStorePause)
	assert.False(t, r.paused)
	assert.Equal(t, minStorePause, r.poll(stallReport{stalled: true, spare: true}, time.Hour))
}

func TestStallPolicy_RetriesSlowDiskHourly(t *testing.T) {
	r := newStallRun()
	r.stall(t)
	assert.Equal(t, maxStorePause, r.poll(stallReport{spare: true}, 2*maxStorePause))
}

func TestStallPolicy_DoublesPauseAfterRelapse(t *testing.T) {
	r := newStallRun()
	r.keepsUp = true
	for _, want := range []time.Duration{minStorePause, 2 * minStorePause, 4 * minStorePause} {
		r.stall(t)
		assert.Equal(t, want, r.poll(stallReport{spare: true}, maxStorePause))
	}
	r.poll(stallReport{}, maxStorePause)
	r.stall(t)
	assert.Equal(t, minStorePause, r.poll(stallReport{spare: true}, maxStorePause), "after a healthy hour")
}
