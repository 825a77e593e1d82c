package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
)

const (
	// storeLook is how often the store is looked at, and diskLook the disk, which somebody may fill fast.
	storeLook = time.Second
	diskLook  = 250 * time.Millisecond
	// restartTime bounds the start of a server that replaces another.
	restartTime = time.Minute
	// rejoinPause is the least time between two restarts of a cluster's member whose disk stays full.
	rejoinPause = 30 * time.Second
	// roomProbe is what must fit on the disk, in bytes, before a server that could not write is
	// restarted: what it begins with is less, and no reserve is given back in smaller pieces.
	roomProbe = minReserve / reserveSteps
)

// A stream whose write has failed once, on a full disk for example, refuses every write until the
// server starts again: the library remembers the fault and does not try. A server of a cluster turns JetStream off
// altogether, and for good. So the server is restarted in
// place when the disk takes writes again; its clients reconnect. Until then it serves reads.

// beginWatch looks at the store and its disk until endWatch.
func (n *NATSServer) beginWatch() {
	ctx, cancel := context.WithCancel(context.Background())
	var watch sync.WaitGroup
	watch.Go(func() { every(ctx, diskLook, n.reserve.keep) })
	watch.Go(func() { _ = n.scrubber.Run(ctx) }) // returns only the cause of ctx
	told := ""
	var damage damageWatch
	watch.Go(func() {
		every(ctx, storeLook, func() {
			n.reserve.reachAhead()
			told = n.look(ctx, told)
			n.mu.Lock()
			n.stuck = told
			n.mu.Unlock()
			n.lookAtDamage(ctx, &damage)
		})
	})
	n.endWatch = func() { cancel(); watch.Wait() }
}

// every does something again and again until ctx ends.
func every(ctx context.Context, pause time.Duration, do func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(cadence.Wait(pause)):
			do()
		}
	}
}

// Disk says how full the disk of the store is.
func (n *NATSServer) Disk() Disk {
	disk := n.reserve.state()
	disk.SyncSeconds = n.probe.latency().Seconds()
	disk.StorePaused = n.Stuck() == tooSlow
	return disk
}

// Stuck says why the store takes no writes, "" while it does.
func (n *NATSServer) Stuck() string {
	if n.paused.Load() {
		return tooSlow
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stuck == "" && n.needsRestart.Load() { // a disk that hangs blocks the watcher
		return tooSlow
	}
	return n.stuck
}

// look restarts the server if its store has failed and the disk takes writes. told is what it last
// logged as the reason why it did not, and it returns the new one: each is logged once.
func (n *NATSServer) look(ctx context.Context, told string) string {
	if !n.down {
		paused, resuming := n.PauseState()
		if paused {
			return tooSlow
		}
		fault := n.fault()
		if fault == nil && resuming {
			fault = errors.New("the store was paused")
		}
		if fault == nil {
			return ""
		}
		if err := n.prepareRestart(); err != nil {
			if told != err.Error() {
				n.opts.Log.Error("embedded NATS server cannot write, waiting for the disk", "error", fault, "disk", err)
			}
			return err.Error()
		}
		n.opts.Log.Warn("restarting the embedded NATS server because it stopped writing", "error", fault)
	}
	if err := n.restart(ctx); err != nil {
		if ctx.Err() == nil && told != err.Error() {
			n.opts.Log.Error("cannot restart the embedded NATS server", "error", err)
		}
		return err.Error()
	}
	n.opts.Log.Info("embedded NATS server restarted", "url", n.url)
	return ""
}

// SetMajorityHasSpace records whether a majority of the members can store new data despite any full disks.
func (n *NATSServer) SetMajorityHasSpace(has bool) { n.majorityHasSpace.Store(has) }

// prepareRestart frees space for a restart, or returns why it must wait. While another program takes what the reserve
// releases, a cluster's member would fail again within seconds, and each return causes elections on the healthy nodes.
func (n *NATSServer) prepareRestart() error {
	disk := n.reserve.state()
	dispensable := n.opts.Cluster != nil && n.majorityHasSpace.Load()
	if dispensable && disk.Full() && disk.Free == 0 && time.Since(n.restarted) < rejoinPause {
		return errors.New("the disk is still full after a restart")
	}
	n.reserve.makeRoom(forFailedStore)
	return n.room()
}

// restart replaces the server by a new one on the same port and store, without the damaged replicas.
func (n *NATSServer) restart(ctx context.Context) error {
	n.down = true
	n.shutdown()
	if err := PrepareStore(ctx, n.opts); err != nil {
		return err
	}
	n.scrubber.Reset()
	ctx, cancel := context.WithTimeoutCause(ctx, restartTime, fmt.Errorf("timed out after %v", restartTime))
	defer cancel()
	if err := n.start(ctx); err != nil {
		return err
	}
	n.down = false
	n.restarted = time.Now()
	n.paused.Store(false)
	n.needsRestart.Store(false)
	return nil
}

// streamFaults are what the server knows to be wrong with streams.
func (n *NATSServer) streamFaults() []server.HealthzError {
	var faults []server.HealthzError
	for _, e := range n.srv.Healthz(&server.HealthzOptions{Details: true}).Errors {
		if e.Type == server.HealthzErrorStream {
			faults = append(faults, e)
		}
	}
	return faults
}

// writeFault is the fault for which the server or a stream refuses writes, nil if none does.
func (n *NATSServer) writeFault() error {
	if !n.srv.JetStreamEnabled() {
		return errors.New("JetStream was disabled after a write failed")
	}
	for _, e := range n.streamFaults() {
		if strings.Contains(e.Error, "write error") {
			return errors.New(e.Error)
		}
	}
	return nil
}

// diskTakesWrites writes and syncs a file beside the store.
func (n *NATSServer) diskTakesWrites() error {
	f, err := os.OpenFile(n.opts.Data.Path("nats", "probe"), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, roomProbe))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
}

// lostStreams is an error when a stream that has messages could not be read. The server passes over it,
// and the bucket would be made anew, empty: a damaged file of a few octets would delete everything that
// the bucket records. A stream that was being made or deleted when the machine stopped is none of these. In a
// cluster the other servers have the stream, too, and this one gets it from them.
func (n *NATSServer) lostStreams() error {
	if n.opts.Cluster != nil {
		return nil
	}
	var errs []error
	for _, e := range n.streamFaults() {
		dir := filepath.Join(n.store.Dir, "jetstream", e.Account, "streams", e.Stream)
		if strings.HasPrefix(e.Stream, ".") || !hasMessages(dir) {
			continue
		}
		errs = append(errs,
			fmt.Errorf("%s: restore %s from a backup, or move it elsewhere to start without its data", e.Error, dir))
	}
	return errors.Join(errs...)
}

// hasMessages says whether a stream's directory is that of a stream that is not deleted, with messages.
func hasMessages(dir string) bool {
	if _, err := os.Stat(filepath.Join(dir, "meta.inf")); err != nil {
		return false
	}
	files, _ := os.ReadDir(filepath.Join(dir, "msgs")) // without it there are none
	for _, f := range files {
		if info, err := f.Info(); err == nil && strings.HasSuffix(f.Name(), ".blk") && info.Size() > 0 {
			return true
		}
	}
	return false
}
