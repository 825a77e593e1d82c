package node

import (
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/foundation/rafttimers"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

const (
	// metaGroup is the Raft group that assigns the streams to servers.
	metaGroup = storecheck.StreamList
	// inFlight is how many committed entries of a busy stream may be waiting to be applied.
	inFlight = 100
)

// Incomplete returns the streams whose copy on this server lacks something that the stream's leader had when
// the two last connected. The leader cannot tell: it counts what a server has received, not what it has stored.
func (n *NATSServer) Incomplete(streams []string) []string {
	behind := n.unhealthy(streams)
	if len(behind) == 0 {
		return behind
	}
	// The health check expects a leader's heartbeats as often as this server sends its own. The first release sends
	// them less often, so idle streams would count as incomplete throughout an upgrade. The second check is for
	// heartbeats that have arrived since the first.
	excused := n.completeUnderSlowLeader()
	return slices.DeleteFunc(n.unhealthy(behind), func(stream string) bool { return excused[stream] })
}

// Empty returns the streams of which this server has a copy without messages.
func (n *NATSServer) Empty(streams []string) (empty []string) {
	if len(streams) == 0 {
		return nil
	}
	details, err := n.running().JszAccount(&server.JSzOptions{Account: server.DEFAULT_GLOBAL_ACCOUNT, Streams: true})
	if err != nil {
		return nil
	}
	for _, stream := range details.Streams {
		if stream.State.Msgs == 0 && slices.Contains(streams, stream.Name) {
			empty = append(empty, stream.Name)
		}
	}
	return empty
}

// unhealthy returns the streams that fail the server's health check.
func (n *NATSServer) unhealthy(streams []string) []string {
	failed := map[string]bool{}
	options := &server.HealthzOptions{Account: server.DEFAULT_GLOBAL_ACCOUNT, Details: true}
	for _, found := range n.running().Healthz(options).Errors {
		switch found.Type {
		case server.HealthzErrorConsumer:
		case server.HealthzErrorStream:
			failed[found.Stream] = true
		default: // the server does not know yet which streams exist
			return slices.Clone(streams)
		}
	}
	return slices.DeleteFunc(slices.Clone(streams), func(stream string) bool { return !failed[stream] })
}

// completeUnderSlowLeader returns the streams that are complete according to their Raft groups, and whose health check
// a leader with slow heartbeats can fail.
func (n *NATSServer) completeUnderSlowLeader() map[string]bool {
	const account = server.DEFAULT_GLOBAL_ACCOUNT
	srv := n.running()
	details, err := srv.JszAccount(&server.JSzOptions{Account: account, Streams: true, RaftGroups: true})
	system := srv.Raftz(&server.RaftzOptions{GroupFilter: metaGroup})
	groups := srv.Raftz(&server.RaftzOptions{AccountFilter: account})
	if err != nil || system == nil || groups == nil {
		return nil
	}
	meta := (*system)[srv.SystemAccount().GetName()][metaGroup]
	complete := map[string]bool{}
	for _, stream := range details.Streams {
		complete[stream.Name] = isExcused(meta, (*groups)[account][stream.RaftGroup], rafttimers.Current())
	}
	return complete
}

// isExcused reports whether a stream is complete although its own leader or the meta leader has been silent for longer
// than a leader with this server's timers would be. Otherwise the health check decides, which knows more.
func isExcused(meta, stream server.RaftzGroup, timers rafttimers.Timers) bool {
	slow := false
	for _, group := range []server.RaftzGroup{meta, stream} {
		if group.WALError != nil || group.Overrun || group.Paused || group.CatchingUp || group.PTerm != group.Term {
			return false
		}
		if group.Committed > group.Applied+inFlight {
			return false
		}
		if group.State == server.Leader.String() {
			continue
		}
		silence, err := time.ParseDuration(group.Peers[group.Leader].LastSeen)
		if err != nil || silence >= timers.Min {
			return false
		}
		// This server's heartbeats are at most two intervals apart, and the health check allows three.
		slow = slow || silence > timers.Heartbeat*5/2
	}
	return slow
}
