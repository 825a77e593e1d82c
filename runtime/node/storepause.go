package node

import (
	"time"
	_ "unsafe" // for linkname

	"github.com/nats-io/nats-server/v2/server"
)

const (
	tooSlow = "its disk is too slow"
	// A disk keeps up if it completes burstWrites synced writes within burstLimit, as a healthy hard disk does.
	burstWrites = 25
	burstLimit  = time.Second
)

// stopRaftGroups stops all Raft groups without waiting for a lock or the disk, as if the server had crashed.
//
//go:linkname stopRaftGroups github.com/nats-io/nats-server/v2/server.(*Server).shutdownRaftNodes
func stopRaftGroups(s *server.Server)

// PauseStore shuts JetStream down in the background, and keeps it off until ResumeStore. The server still routes
// messages, so the node's processes use the other members' copies of the store.
func (n *NATSServer) PauseStore() {
	wasPaused := n.paused.Swap(true)
	n.needsRestart.Store(true) // second, or the store would seem to be resuming
	if wasPaused || !n.closing.TryLock() {
		return
	}
	srv := n.running()
	// The shutdown closes one stream at a time. Meanwhile the others would keep the disk busy, and keep their leaders.
	stopRaftGroups(srv)
	go func() {
		defer n.closing.Unlock()
		if err := srv.ShutdownJetStream(); err != nil {
			n.opts.Log.Error("cannot shut JetStream down", "error", err)
		}
	}()
}

// IsClosingStore reports whether a shutdown is in progress. Until it ends, calls to JetStream from this node can hang.
func (n *NATSServer) IsClosingStore() bool {
	if !n.closing.TryLock() {
		return true
	}
	n.closing.Unlock()
	return false
}

// ResumeStore lets the server restart, as after a full disk.
func (n *NATSServer) ResumeStore() { n.paused.Store(false) }

// PauseState reports whether the store is paused, or else still waits for the restart that ends a pause.
func (n *NATSServer) PauseState() (paused, resuming bool) {
	needsRestart := n.needsRestart.Load()
	paused = n.paused.Load()
	return paused, needsRestart && !paused
}

// DiskKeepsUp reports whether the disk completes a burst of synced writes in time. Single writes do not show that,
// because a throttled disk is fast while it is idle. A disk that hangs blocks the call.
func (n *NATSServer) DiskKeepsUp() bool {
	start := time.Now()
	for range burstWrites {
		if overwriteBlock(n.syncProbePath()) != nil || time.Since(start) > burstLimit {
			return false
		}
	}
	return true
}
