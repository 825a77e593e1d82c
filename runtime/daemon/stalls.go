package daemon

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/runtime/status"
)

const (
	// With synced writes of stallSeconds, the NATS server misses heartbeats and starts elections. It also stops reading
	// its routes, so that this node's reads time out, while the renewals of its leases can still succeed.
	stallSeconds = 1.0
	// stallConfirmation outlasts the other nodes' probes, in case their disks have stalled at the same time.
	stallConfirmation = 4 * time.Second
	// needConfirmation keeps one late response of a busy node from ending a pause.
	needConfirmation = 2 * time.Second
	// The first pause of the store lasts at least minStorePause. That doubles with each relapse.
	minStorePause = 30 * time.Second
	// After maxStorePause the store is tried again, however slow the disk seems.
	maxStorePause = time.Hour
)

// stallReport is what one poll has found.
type stallReport struct {
	paused bool
	// slow means that a majority of the disks is much faster.
	slow bool
	// stalled means that the disk is also too slow for the server.
	stalled bool
	// spare means that the cluster works without this node's copy of the store.
	spare bool
}

// stallPolicy decides when a member does not use its copy of the store.
type stallPolicy struct {
	stalledSince time.Time // zero unless the latest poll has found a stall
	sparedAt     time.Time // the latest poll at which the cluster did not need this node
	pausedAt     time.Time
	resumedAt    time.Time
	// minPause is the least length of the latest pause.
	minPause time.Duration
}

// shouldPause reports whether the store should be paused from now on. keepsUp tests the disk.
func (s *stallPolicy) shouldPause(now time.Time, r stallReport, keepsUp func() bool) bool {
	if r.spare {
		s.sparedAt = now
	}
	if r.paused {
		length := now.Sub(s.pausedAt)
		needed := now.Sub(s.sparedAt) >= needConfirmation
		if !needed && length < maxStorePause && (length < s.minPause || !r.spare || !keepsUp()) {
			return true
		}
		s.resumedAt = now
		return false
	}
	if !r.stalled || !r.spare {
		s.stalledSince = time.Time{}
		return false
	}
	if s.stalledSince.IsZero() {
		s.stalledSince = now
	}
	if now.Sub(s.stalledSince) < stallConfirmation {
		return false
	}
	if now.Sub(s.resumedAt) > maxStorePause {
		s.minPause = 0
	}
	s.minPause = min(max(2*s.minPause, minStorePause), maxStorePause)
	s.stalledSince = time.Time{}
	s.pausedAt = now
	return true
}

// watchStalls compares the member's disk with the others until ctx ends, and pauses its store and its elections while
// the disk is too slow for the NATS server. It makes no call to JetStream, which would hang then.
func (p *process) watchStalls(ctx context.Context) error {
	var policy stallPolicy
	for {
		report := p.pollStall(ctx)
		p.slowDisk.Store(report.slow)
		keepsUp := func() bool { return p.diskKeepsUp(ctx) }
		pause := policy.shouldPause(time.Now(), report, keepsUp)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		p.drain.Suspend(pause)
		switch {
		case pause && !report.paused:
			p.log.Error("the disk is too slow; releasing this node's leases and pausing its copy of the store",
				"at_least", policy.minPause)
			p.embedded.PauseStore()
		case !pause && report.paused:
			p.log.Info("resuming this node's copy of the store", "needed", !report.spare)
			p.embedded.ResumeStore()
		}
		if err := retry.Sleep(ctx, cadence.Wait(time.Second)); err != nil {
			return err
		}
	}
}

// pollStall queries the other nodes only while this node's disk is suspect.
func (p *process) pollStall(ctx context.Context) stallReport {
	disk := p.embedded.Disk()
	report := stallReport{paused: disk.StorePaused}
	if !disk.StorePaused && disk.SyncSeconds < status.SlowSyncSeconds {
		return report
	}
	// Earlier responses do not count: the other disks may have stalled since.
	if cloud, err := p.pollDisks(ctx, &status.ClusterStatus{}); err == nil {
		report.slow = cloud.IsSlowDisk(p.cfg.Node.Name, disk)
		report.stalled = report.slow && disk.SyncSeconds >= stallSeconds
		report.spare = cloud.CanSpareStore(p.cfg.Node.Name)
	}
	return report
}

// diskKeepsUp tests the disk, unless its probe already shows that it is slow. It does not wait for a disk that hangs.
func (p *process) diskKeepsUp(ctx context.Context) bool {
	if p.embedded.Disk().SyncSeconds >= stallSeconds {
		return false
	}
	result := make(chan bool, 1)
	go func() { result <- p.embedded.DiskKeepsUp() }()
	select {
	case keepsUp := <-result:
		return keepsUp
	case <-time.After(stallConfirmation):
	case <-ctx.Done():
	}
	return false
}
