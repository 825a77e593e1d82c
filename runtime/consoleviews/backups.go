package consoleviews

import (
	"time"

	"github.com/mulgadc/spinifex/runtime/backup"
)

// backupSummary is what Home shows of the scheduled backups.
type backupSummary struct {
	Scheduled bool `json:"scheduled"`
	// Last is when the last backup started, which is the age of its data.
	Last    time.Time `json:"last,omitzero"`
	Next    time.Time `json:"next,omitzero"`
	Problem string    `json:"problem,omitzero"`
}

func summarizeBackups(status *backup.BackupStatus, now time.Time) backupSummary {
	summary := backupSummary{Scheduled: status.Schedule != nil, Next: status.Next, Problem: status.Problem(now)}
	if last := status.Runs.LastBackup; last != nil {
		summary.Last = last.Started
	}
	return summary
}
