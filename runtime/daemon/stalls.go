package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/status"
)

const (
	// A paused node checks every leaderCheckInterval that the streams have leaders without it.
	leaderCheckInterval = 10 * time.Second
	// stallCheckTimeout bounds that check, and a test of the disk.
	stallCheckTimeout = 4 * time.Second
)

// stallWatch is the state of watchStalls.
type stallWatch struct {
	process *process
	policy  stallPolicy
	// previous is the latest poll since the disk became suspect.
	previous *status.ClusterStatus
	// leadersSeen is when all streams last had leaders during a pause.
	leadersSeen time.Time
	suspended   bool
}

// watchStalls compares the member's disk with the others until ctx ends, and pauses its store and its elections while
// the disk is too slow for the NATS server. It makes no call to JetStream before the pause, because that would hang.
func (p *process) watchStalls(ctx context.Context) error {
	w := &stallWatch{process: p, previous: &status.ClusterStatus{}}
	for {
		w.step(ctx)
		if err := retry.Sleep(ctx, cadence.Wait(time.Second)); err != nil {
			return err
		}
	}
}

func (w *stallWatch) step(ctx context.Context) {
	p := w.process
	report := w.poll(ctx)
	p.slowDisk.Store(report.slow)
	pause := w.policy.shouldPause(time.Now(), report, func() bool { return w.diskKeepsUp(ctx) })
	if ctx.Err() != nil {
		return
	}
	// A lease that was acquired before the server's restart would be lost in it.
	w.suspended = pause || (w.suspended && p.embedded.Stuck() != "")
	p.drain.Suspend(w.suspended)
	switch {
	case pause && !report.paused:
		p.log.Error("the disk is too slow; releasing this node's leases and pausing its copy of the store",
			"at_least", w.policy.minPause)
		p.embedded.PauseStore()
	case !pause && report.paused:
		p.log.Info("resuming this node's copy of the store", "needed", !report.spare)
		p.embedded.ResumeStore()
	}
}

// poll queries the other nodes only while this node's disk is suspect.
func (w *stallWatch) poll(ctx context.Context) stallReport {
	p := w.process
	disk := p.embedded.Disk()
	var report stallReport
	report.paused, report.resuming = p.embedded.PauseState()
	if !report.paused && disk.SyncSeconds < status.SlowSyncSeconds {
		w.previous = &status.ClusterStatus{}
		return report
	}
	cloud, err := p.pollDisks(ctx, w.previous)
	if err != nil {
		return report
	}
	w.previous = cloud
	name := p.cfg.Node.Name
	report.slow = cloud.IsSlowDisk(name, disk)
	report.stalled = cloud.IsStalledDisk(name, disk)
	if report.paused {
		report.spare = cloud.CanSpareStore(name) && w.streamsHaveLeaders(ctx)
	} else {
		report.spare = cloud.CanPauseStore(name)
	}
	return report
}

// streamsHaveLeaders is false if a stream does not respond, as when another member is still copying it and so cannot
// vote. It is true while that cannot be checked.
func (w *stallWatch) streamsHaveLeaders(ctx context.Context) bool {
	p := w.process
	if p.embedded.IsClosingStore() || time.Since(w.leadersSeen) < leaderCheckInterval {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, stallCheckTimeout)
	defer cancel()
	streams, err := kvstore.Audit(ctx, p.conn.JetStream(), p.size)
	leaderless := func(r kvstore.BucketReport) bool { return r.Leader == "" }
	if err != nil || slices.ContainsFunc(streams, leaderless) {
		return false
	}
	w.leadersSeen = time.Now()
	return true
}

// diskKeepsUp tests the disk, unless its probe already shows that it is slow. It does not wait for a disk that hangs.
func (w *stallWatch) diskKeepsUp(ctx context.Context) bool {
	store := w.process.embedded
	if store.IsClosingStore() || store.Disk().SyncSeconds >= status.StallSeconds {
		return false
	}
	result := make(chan bool, 1)
	go func() { result <- store.DiskKeepsUp() }()
	select {
	case keepsUp := <-result:
		return keepsUp
	case <-time.After(stallCheckTimeout):
	case <-ctx.Done():
	}
	return false
}
