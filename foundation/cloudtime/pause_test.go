package cloudtime

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestPause_DoesNotCountAsAge(t *testing.T) {
	now := time.Now()
	ago := func(hours time.Duration) time.Time { return now.Add(-hours * time.Hour) }
	clock := New()
	assert.Equal(t, ago(49), clock.Deadline(ago(50), time.Hour))

	pause := Pause{Backup: ago(48), Restored: ago(10)}
	clock.SetPause(pause)
	assert.WithinDuration(t, ago(-1), clock.Deadline(ago(50), 3*time.Hour), time.Minute)
	assert.WithinDuration(t, ago(48), clock.Hold().ExpiryTime(now), time.Minute)
	assert.False(t, clock.JumpHold().Active())

	pause.Resumed = ago(5)
	clock.SetPause(pause)
	assert.Equal(t, ago(4), clock.Deadline(ago(50), 3*time.Hour), "from before the backup")
	assert.Equal(t, ago(2), clock.Deadline(ago(8), 3*time.Hour), "from the pause")
	assert.Equal(t, ago(1), clock.Deadline(ago(4), 3*time.Hour), "from after the pause")
	assert.False(t, clock.Hold().Active())
}

func TestClock_AgeIgnoresAWrongWallClock(t *testing.T) {
	cloud := time.Now().Round(0).Add(-120 * time.Hour)
	clock := New()
	clock.Set(time.Now(), cloud)
	assert.InDelta(t, time.Hour, clock.Remaining(cloud, time.Hour), float64(time.Minute))
	assert.False(t, clock.Expired(cloud, time.Hour))
	assert.True(t, clock.Expired(cloud.Add(-2*time.Hour), time.Hour))

	clock.SetHold(Hold{Gap: 2 * time.Hour, Since: cloud, Until: cloud.Add(time.Hour)})
	assert.False(t, clock.Expired(cloud.Add(-2*time.Hour), time.Hour))
}
