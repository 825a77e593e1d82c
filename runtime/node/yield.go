package node

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
)

// streamGroupPrefix starts the names of the Raft groups of streams.
const streamGroupPrefix = "S-"

// YieldStreams hands the leadership of every stream that this server leads to another, and returns their number. It
// does not keep the server from being elected again.
func (n *NATSServer) YieldStreams() (int, error) {
	// The server's own list waits for each stream's writes in turn, which can take minutes on a slow disk.
	groups, err := n.store.RaftGroups()
	if err != nil {
		return 0, fmt.Errorf("list the Raft groups: %w", err)
	}
	srv := n.running()
	// Each stream writes to the disk as it steps down, which may be slow.
	var steps sync.WaitGroup
	var yielded atomic.Int64
	for _, group := range groups {
		raft := lookupRaftNode(srv, group)
		if raft == nil || !strings.HasPrefix(group, streamGroupPrefix) || !raft.Leader() {
			continue
		}
		steps.Go(func() {
			if raft.StepDown() == nil { // it fails only if the leadership is lost already
				yielded.Add(1)
			}
		})
	}
	steps.Wait()
	return int(yielded.Load()), nil
}
