package operator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestBackupStatus_DueAndOverdue(t *testing.T) {
	at := func(day, hour int) time.Time { return time.Date(2026, 3, day, hour, 0, 0, 0, time.UTC) }
	status := &BackupStatus{Schedule: &BackupSchedule{Set: at(1, 10), Anchor: at(1, 22), Every: 24 * time.Hour}}
	assert.Equal(t, at(1, 10), status.nextAttempt(), "the first backup starts immediately")

	first := &ScheduledRun{Started: at(1, 10), Finished: at(1, 11), Backup: "first"}
	status.Runs = ScheduledRuns{Last: first, LastBackup: first}
	assert.Equal(t, at(1, 22), status.nextAttempt())
	first.Started = at(1, 22)
	assert.Equal(t, at(2, 22), status.nextAttempt())
	assert.Empty(t, status.Problem(at(3, 21)))
	assert.Equal(t, "is overdue since 2026-03-02T22:00:00Z", status.Problem(at(3, 23)))

	status.Runs.Last = &ScheduledRun{Node: "n2", Started: at(2, 22), Finished: at(2, 23), Error: "the target is full"}
	assert.Equal(t, at(2, 23).Add(backupRetry), status.nextAttempt())
	assert.Equal(t, "failed on node n2: the target is full", status.Problem(at(2, 23)))
}
