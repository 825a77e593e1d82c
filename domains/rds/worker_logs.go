package rds

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	exportInterval = time.Second
	// portionsPerRound keeps one verbose log from starving the others.
	portionsPerRound = 16
)

// exportLogs is the job that copies logs to CloudWatch Logs. A line may arrive twice after a crash.
func (w *worker) exportLogs(ctx context.Context, account *records.Snapshot, d *database) (time.Duration, error) {
	upgradeErr := w.exportUpgradeLog(ctx, d)
	logs := slices.DeleteFunc(d.exportedLogs(), func(log string) bool { return log == upgradeLog })
	if len(logs) == 0 || !d.runs(account) {
		return 0, upgradeErr
	}
	errs := []error{upgradeErr}
	for _, s := range d.live() {
		seen := w.observations()[s.Name]
		if responds := seen.Epoch != 0; !responds || s.Instance == "" {
			continue
		}
		for _, log := range logs {
			if log == d.mainLog() || seen.HasExtendedParameters {
				errs = append(errs, w.exportServerLog(ctx, d, s, log))
			}
		}
	}
	return exportInterval, errors.Join(errs...)
}

func (w *worker) exportServerLog(ctx context.Context, d *database, s *server, log string) error {
	number := s.Name[strings.LastIndex(s.Name, "-")+1:]
	target := d.logTarget(log, d.instanceOf(s).Name+"."+number)
	deliver := func(text string) error {
		events := logEvents(log, text, time.Now())
		if len(events) == 0 {
			return nil
		}
		return w.Logs.Write(ctx, logsapi.Batch{Target: target, Events: events, KeptAtQuota: true})
	}
	queryLog := log
	if log == d.mainLog() {
		queryLog = ""
	}
	for range portionsPerRound {
		more, err := w.client(s.Name).ExportLog(ctx, queryLog, deliver)
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// exportUpgradeLog delivers the lines in the record, and then removes them from it.
func (w *worker) exportUpgradeLog(ctx context.Context, d *database) error {
	if len(d.UpgradeLog) == 0 {
		return nil
	}
	// The worker's copy can still have the lines that the previous pass removed.
	account, err := w.records.Read(ctx, d.Account)
	if err != nil {
		return err
	}
	d = records.Find[database](account, d.ID)
	if d == nil || len(d.UpgradeLog) == 0 {
		return nil
	}
	batch := logsapi.Batch{Target: d.logTarget(upgradeLog, d.name()), KeptAtQuota: true}
	for _, line := range d.UpgradeLog {
		batch.Events = append(batch.Events, logsapi.Event{Time: line.Time.UnixMilli(), Message: line.Text})
	}
	if err := w.Logs.Write(ctx, batch); err != nil {
		return err
	}
	return w.edit(ctx, func(tx *records.Tx, current *database) error {
		current.UpgradeLog = slices.DeleteFunc(current.UpgradeLog, func(line logLine) bool {
			return slices.ContainsFunc(d.UpgradeLog, func(sent logLine) bool {
				return sent.Time.Equal(line.Time) && sent.Text == line.Text
			})
		})
		tx.Put(current) // not save: the servers' configuration has not changed
		return nil
	})
}
