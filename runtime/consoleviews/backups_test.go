package consoleviews

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/runtime/backup"
)

func TestAFailedAttemptIsNotTheLastBackup(t *testing.T) {
	now := time.Now()
	assert.Zero(t, summarizeBackups(&backup.BackupStatus{}, now))

	written := now.Add(-time.Hour)
	summary := summarizeBackups(&backup.BackupStatus{
		Schedule: &backup.BackupSchedule{Every: time.Hour},
		Runs: backup.ScheduledRuns{
			LastBackup: &backup.ScheduledRun{Started: written, Backup: "first"},
			Last:       &backup.ScheduledRun{Started: now, Node: "n1", Error: "disk full"},
		},
	}, now)
	assert.Equal(t, backupSummary{Scheduled: true, Last: written, Problem: "failed on node n1: disk full"}, summary)
}
