package node

import (
	"reflect"
	"regexp"
	"sync"
	"time"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"
)

const (
	// catchupPoll is usually enough for a follower to discard the entries that were queued when it truncated its log.
	catchupPoll = 20 * time.Millisecond
	// catchupIdle is longer than the 2 s after which the server repeats a request.
	catchupIdle = 3 * time.Second
)

// failedCatchup matches the warning of a follower whose log conflicts with its leader's, and captures the group.
var failedCatchup = regexp.MustCompile(`^RAFT \[\S+ - (\S+)\] Expected first catchup entry to be a snapshot`)

// cancelCatchup makes a follower request the missing entries again after the leader's next entry or heartbeat. It
// changes no log, term or vote; the server also calls it when it sees a higher term. The group must be locked.
//
//go:linkname cancelCatchup github.com/nats-io/nats-server/v2/server.(*raft).cancelCatchup
func cancelCatchup(group unsafe.Pointer)

// catchupWatcher works around a fault of the NATS server. A leader that was cut off returns with uncommitted entries,
// and removes one in each catch-up. It sends about every other request for a catch-up to an inbox that ignores it, and
// then waits 2 s, so a busy stream would lack a copy for minutes. An idle stream still needs a heartbeat per entry.
type catchupWatcher struct {
	srv     *server.Server
	watched sync.Map // the names of groups
}

// noteWarning starts to watch a group whose catch-up has failed. It must not block, because the group is locked.
func (c *catchupWatcher) noteWarning(text string) {
	match := failedCatchup.FindStringSubmatch(text)
	if match == nil {
		return
	}
	name := match[1]
	if _, isWatched := c.watched.LoadOrStore(name, true); isWatched {
		return
	}
	go func() {
		defer c.watched.Delete(name)
		if group := lookupRaftNode(c.srv, name); group != nil {
			restartCatchups(group, func() { cancelCatchupOf(group) })
		}
	}()
}

func cancelCatchupOf(group server.RaftNode) {
	lock := group.(sync.Locker)
	lock.Lock()
	defer lock.Unlock()
	cancelCatchup(reflect.ValueOf(group).UnsafePointer())
}

// restartCatchups calls cancel after a follower has truncated its log, until the log grows again. It does so only once
// for each truncation, or a slow leader's response would never arrive in time. It polls, because the server limits
// the rate of its warnings.
func restartCatchups(group server.RaftNode, cancel func()) {
	previous, _, _ := group.Progress()
	truncatedAt := time.Now()
	pending := true
	for time.Since(truncatedAt) < catchupIdle {
		time.Sleep(catchupPoll)
		index, _, _ := group.Progress()
		switch {
		case index > previous || group.State() != server.Follower:
			return
		case index < previous:
			previous = index
			truncatedAt = time.Now()
			pending = true
		case pending:
			cancel()
			pending = false
		}
	}
}
