package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestBackupStatus_DueAndOverdue(t *testing.T) {
	at := func(day, hour int) time.Time { return time.Date(2026, 3, day, hour, 0, 0, 0, time.UTC) }
	now := at(2, 23)
	status := &BackupStatus{Schedule: &BackupSchedule{Set: at(1, 10), Anchor: at(1, 22), Every: 24 * time.Hour}}
	assert.Equal(t, at(1, 10), status.nextAttempt(now), "the first backup starts immediately")

	first := &ScheduledRun{Started: at(1, 10), Finished: at(1, 11), Backup: "first"}
	status.Runs = ScheduledRuns{Last: first, LastBackup: first}
	assert.Equal(t, at(1, 22), status.nextAttempt(now))
	first.Started = at(1, 22)
	assert.Equal(t, at(2, 22), status.nextAttempt(now))
	assert.Empty(t, status.Problem(at(3, 21)))
	assert.Equal(t, "is overdue since 2026-03-02T22:00:00Z", status.Problem(at(3, 23)))

	status.Runs.Last = &ScheduledRun{Node: "n2", Started: at(2, 22), Finished: at(2, 23), Error: "the target is full"}
	assert.Equal(t, at(2, 23).Add(backupRetry), status.nextAttempt(now))
	assert.Equal(t, "failed on node n2: the target is full", status.Problem(at(2, 23)))
}

func TestBackupStatus_ClockWasAhead(t *testing.T) {
	now := time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC)
	ahead := now.AddDate(1, 0, 0)
	succeeded := &ScheduledRun{Started: ahead, Finished: ahead, Backup: "b"}
	for name, runs := range map[string]ScheduledRuns{
		"at the schedule's start": {},
		"at a backup":             {Last: succeeded, LastBackup: succeeded},
		"at a failure":            {Last: &ScheduledRun{Started: ahead, Finished: ahead}},
	} {
		status := &BackupStatus{Schedule: &BackupSchedule{Set: ahead, Anchor: ahead, Every: time.Hour}, Runs: runs}
		assert.Equal(t, now, status.nextAttempt(now), name)

		corrected := &ScheduledRun{Started: now, Finished: now, Backup: "c"}
		status.Runs = ScheduledRuns{Last: corrected, LastBackup: corrected}
		assert.Equal(t, now.Add(time.Hour), status.nextAttempt(now), name)
	}
}
