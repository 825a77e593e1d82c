package backup

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/backup/repository"
)

// BackupLeaseKey elects the daemon that takes the scheduled backups.
const BackupLeaseKey = "backup"

// scheduledBackupTimeout ends an attempt that hangs. The next one continues with what has been stored.
const scheduledBackupTimeout = 7 * 24 * time.Hour

// backupScheduler takes the scheduled backups, and reports their state.
type backupScheduler struct {
	host    domainapi.Host
	conn    *messaging.Conn
	version string
	bucket  *kvstore.Bucket
	// createLease excludes the backups that commands take.
	createLease *kvsync.Lease
	// checked is what the last health check has read.
	checked atomic.Pointer[BackupStatus]
}

// Scheduled returns a daemon's part in scheduled backups. lease has BackupLeaseKey, and createLease has
// lockadmin.CreateLeaseKey. version is this program's version.
func Scheduled(
	host domainapi.Host, conn *messaging.Conn, lease, createLease *kvsync.Lease, version string,
) domainapi.Domain {
	s := &backupScheduler{
		host:        host,
		conn:        conn,
		version:     version,
		bucket:      host.Bucket(BackupsBucket),
		createLease: createLease,
	}
	if err := s.measure(host.Meter("runtime/backup")); err != nil {
		host.Log.Warn("cannot register the metrics of backups", "error", err)
	}
	run := func(ctx context.Context) error { return s.run(ctx, lease) }
	return domainapi.Domain{
		Health: []domainapi.HealthCheck{{Name: "backups.schedule", Find: s.findProblems}},
		Loops:  []domainapi.Loop{{Name: BackupLeaseKey, Lease: lease, Run: run}},
	}
}

func (s *backupScheduler) run(ctx context.Context, lease *kvsync.Lease) error {
	options := controller.Options{
		Lease: lease, Log: s.host.Log, Observe: s.host.Observe, PassTimeout: scheduledBackupTimeout,
	}
	return controller.Run(ctx, options, func(ctx context.Context, term *controller.Term) (controller.Pass, error) {
		fence, err := term.Fence(ctx, s.bucket)
		if err != nil {
			return nil, err
		}
		term.WatchBucket(ctx, s.bucket, scheduleKey)
		return func(ctx context.Context) (time.Duration, error) { return s.pass(ctx, fence) }, nil
	})
}

// pass takes a backup if one is due. An attempt that a restart or a new leader has cut off is still due.
func (s *backupScheduler) pass(ctx context.Context, fence *kvstore.Fence) (time.Duration, error) {
	status, err := readBackupStatus(ctx, s.bucket)
	if err != nil || status.Schedule == nil {
		return 0, err
	}
	if wait := time.Until(status.Next); wait > 0 {
		return wait, nil
	}
	save := func() error {
		value, err := kvstore.NewStore[ScheduledRuns](s.bucket, backupsRecordVersion).Encode(&status.Runs)
		if err == nil {
			_, err = fence.Put(ctx, scheduleStatusKey, value)
		}
		return err
	}
	run := &ScheduledRun{Node: s.host.Config.Node.Name, Started: time.Now().UTC()}
	status.Runs.Running = run
	if err := save(); err != nil {
		return 0, err
	}
	err = s.attempt(ctx, status.record, run)
	if ctx.Err() != nil {
		return 0, context.Cause(ctx)
	}
	if err != nil {
		run.Error = fmt.Sprintf("%.1000s", err)
		s.host.Log.Error("the scheduled backup failed", "target", status.Schedule.Target, "error", err)
	}
	run.Finished = time.Now().UTC()
	status.Runs.Running = nil
	status.Runs.Last = run
	if run.Backup != "" {
		status.Runs.LastBackup = run
	}
	return max(time.Second, time.Until(status.nextAttempt(time.Now()))), save()
}

// attempt takes a backup, notes it in run, and applies the retention.
func (s *backupScheduler) attempt(ctx context.Context, schedule *scheduleRecord, run *ScheduledRun) error {
	log := s.host.Log.With("target", schedule.Target)
	location, err := schedule.location(s.host.Sealer)
	if err != nil {
		return err
	}
	notify := func(message string) { log.Warn("the scheduled backup is delayed", "detail", message) }
	target, done, err := location.Target(notify)
	if err != nil {
		return err
	}
	defer done()
	repo, err := repository.Open(ctx, target, s.host.Sealer)
	if errors.Is(err, repository.ErrNoRepository) || err == nil && repo.ID != schedule.Repository {
		return fmt.Errorf("%s does not have the repository for which the schedule was set: "+
			"a directory must be the same mounted file system on every node; "+
			"to start a new repository, run spinifex backups schedule again", target)
	}
	if err != nil {
		return err
	}
	repo.Notify = notify
	created, err := TakeComplete(ctx, s.host.Config, s.conn, s.createLease, repo, CompleteBackupOptions{
		Version:  s.version,
		MaxPause: schedule.MaxPause,
		Progress: func(message string) { log.Debug("taking the scheduled backup", "step", message) },
	})
	if err != nil {
		// Nothing is pruned: the next attempt continues with what this one has stored.
		return err
	}
	for _, pause := range created.LongPauses {
		log.Warn("the scheduled backup paused a machine for long", "pause", pause)
	}
	run.Backup = created.ID
	run.BytesWritten = created.BytesWritten
	run.Missing = len(created.Missing)
	log.Info("took the scheduled backup",
		"backup", run.Backup, "bytes_written", run.BytesWritten, "missing", run.Missing)
	return s.prune(ctx, repo, &schedule.BackupSchedule)
}

// prune applies a schedule's retention, unless the operator has replaced or removed the schedule during its backup.
func (s *backupScheduler) prune(ctx context.Context, repo *repository.Repository, schedule *BackupSchedule) error {
	current, err := readBackupStatus(ctx, s.bucket)
	if err != nil || current.Schedule == nil || !current.Schedule.Set.Equal(schedule.Set) {
		return err
	}
	pruned, err := repo.Prune(ctx, repository.PruneOptions{Retention: schedule.Retention})
	if len(pruned.Removed) > 0 {
		s.host.Log.Info("removed old backups",
			"target", schedule.Target, "backups", pruned.Removed, "bytes_freed", pruned.BytesFreed)
	}
	return err
}

func (s *backupScheduler) findProblems(ctx context.Context) ([]domainapi.Problem, error) {
	status, err := readBackupStatus(ctx, s.bucket)
	if err != nil {
		return nil, err
	}
	s.checked.Store(status)
	return status.problems(time.Now()), nil
}

// measure registers the metrics, which every daemon reports. A scrape does no I/O.
func (s *backupScheduler) measure(meter metric.Meter) error {
	age, ageErr := meter.Int64ObservableGauge("spinifex.backup.age_seconds")
	failed, failedErr := meter.Int64ObservableGauge("spinifex.backup.failed")
	overdue, overdueErr := meter.Int64ObservableGauge("spinifex.backup.overdue")
	if err := errors.Join(ageErr, failedErr, overdueErr); err != nil {
		return err
	}
	number := map[bool]int64{true: 1}
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		status := s.checked.Load()
		if status == nil {
			status = &BackupStatus{}
		}
		last := status.Runs.Last
		o.ObserveInt64(failed, number[last != nil && (last.Error != "" || last.Missing > 0)])
		o.ObserveInt64(overdue, number[status.overdue(time.Now())])
		if newest := status.Runs.LastBackup; newest != nil {
			o.ObserveInt64(age, int64(time.Since(newest.Started).Seconds()))
		}
		return nil
	}, age, failed, overdue)
	return err
}
