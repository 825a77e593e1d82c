package agent

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/lifecycle"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/machine"
)

const (
	// fileSystemCheckInterval is how often the file systems of a running machine are checked.
	fileSystemCheckInterval = 10 * time.Second
	// The pause between restarts doubles, because a disk with a lasting fault may still serve reads.
	firstRemountPause, lastRemountPause = 30 * time.Second, time.Hour
)

// remounts is the history of a machine's restarts for stopped file systems.
type remounts struct {
	next  time.Time
	pause time.Duration
}

func (r *remounts) record(now time.Time) {
	if now.Sub(r.next) > lastRemountPause {
		r.pause = 0
	}
	r.pause = retry.Backoff{Min: firstRemountPause, Max: lastRemountPause}.Next(r.pause)
	r.next = now.Add(r.pause)
}

// checkFileSystems stops a machine that has a file system which accepts no more writes, and reports whether it did. The
// life cycle treats the stop as a reboot. While the host's disk is full, the machine could not start again, so it keeps
// running as an unhealthy one.
func (w *worker) checkFileSystems(ctx context.Context, d machine.DiskChecker, r *machinesapi.Record) (bool, error) {
	failure, err := d.FailedDisk(ctx, w.name)
	if failure == nil {
		return false, err
	}
	disk := cmp.Or(failure.Volume, "root")
	if failure.HostFull || r.Spec.Restart == machinesapi.RestartNever || time.Now().Before(w.remounts.next) {
		cause := "a write to it has failed"
		if failure.HostFull {
			cause = "the node's disk is full"
		}
		w.report.Status.Health = machinesapi.Unhealthy
		w.report.Status.Message = fmt.Sprintf("the disk %s is read-only, because %s", disk, cause)
		return false, nil
	}
	w.remounts.record(time.Now())
	grace := w.grace(r, lifecycle.Shutdown)
	if failure.Volume == "" {
		grace = 0 // no guest shuts down without its root disk
	}
	w.log.Warn("a file system has stopped after a failed write; restarting the machine", "disk", disk)
	if _, err := w.driver.Stop(ctx, w.name, grace); err != nil {
		return true, fmt.Errorf("stop the machine: %w", err)
	}
	w.agent.metrics.restarts.Add(ctx, 1)
	return true, nil
}
