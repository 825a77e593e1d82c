package node

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// Inspector tells the other members of a cluster about this node's copies of streams, also before its server starts.
type Inspector struct {
	store  storecheck.Store
	server atomic.Pointer[NATSServer]
	// lastSeqsAtStart has the last sequence of each stream before the server opened it.
	lastSeqsAtStart atomic.Pointer[map[string]uint64]
}

// NewInspector returns the Inspector of a cluster's member. Pass it to PrepareStore and StartNATS.
func NewInspector(data *DataDir) *Inspector { return &Inspector{store: Store(data, true)} }

// Inspect verifies this node's copy of a stream. It may block.
func (i *Inspector) Inspect(ctx context.Context, stream string) (storecheck.Copy, error) {
	before := i.running()
	found, err := i.store.Inspect(ctx, stream)
	inPlace := found.Condition == storecheck.CopyIntact || found.Damage != "" || found.Unconfirmed
	if err != nil || !inPlace || stream == storecheck.StreamList {
		return found, err
	}
	srv := i.running()
	group := raftGroupOf(srv, stream) // read before the role, to avoid reporting a later leader's term
	found.Role = roleIn(srv, stream)
	// After a crash the server truncates the stream and replays its Raft log, but the last entries only under a leader.
	// A damaged node that waited for them to reappear could be the one that the election needs.
	replaying := found.Role == storecheck.Candidate && !group.EverHadLeader
	if atStart := i.lastSeqsAtStart.Load(); atStart != nil && replaying && found.Condition == storecheck.CopyIntact {
		found.LastSeq = max(found.LastSeq, (*atStart)[stream])
	}
	switch {
	case found.Role == storecheck.Leader || found.Role == storecheck.Follower:
		found.Term = group.Term
	case found.Unconfirmed:
		// An empty copy cannot elect a leader, so a node that waited for it to do so would never start.
		found.Role = ""
	}
	// A restart may have replaced the copy that was read.
	if found.Damage != "" && found.Role == storecheck.Leader && srv == before {
		// The other node waits until this one yields the stream, and the next verification can be an hour from now.
		i.server.Load().scrubber.Record(stream, found.Damage)
	}
	return found, nil
}

// running returns nil while no server runs.
func (i *Inspector) running() *server.Server {
	n := i.server.Load()
	if n == nil {
		return nil
	}
	if srv := n.running(); srv != nil && srv.Running() {
		return srv
	}
	return nil
}

// termOf returns the term of a stream's Raft group, or 0 if the server has none.
func termOf(srv *server.Server, stream string) uint64 { return raftGroupOf(srv, stream).Term }

// raftGroupOf returns the state of a stream's Raft group, or the zero value if the server has none.
func raftGroupOf(srv *server.Server, stream string) server.RaftzGroup {
	const account = server.DEFAULT_GLOBAL_ACCOUNT
	if srv == nil || !srv.JetStreamEnabled() {
		return server.RaftzGroup{}
	}
	details, err := srv.JszAccount(&server.JSzOptions{Account: account, Streams: true, RaftGroups: true})
	groups := srv.Raftz(&server.RaftzOptions{AccountFilter: account})
	if err != nil || groups == nil {
		return server.RaftzGroup{}
	}
	for _, s := range details.Streams {
		if s.Name == stream {
			return (*groups)[account][s.RaftGroup]
		}
	}
	return server.RaftzGroup{}
}

func roleIn(srv *server.Server, stream string) storecheck.Role {
	const account = server.DEFAULT_GLOBAL_ACCOUNT
	switch {
	case srv == nil:
		return ""
	case !srv.ReadyForConnections(readyPoll):
		return storecheck.Candidate
	case !srv.JetStreamEnabled():
		return ""
	case srv.JetStreamIsStreamLeader(account, stream):
		return storecheck.Leader
	}
	details, err := srv.JszAccount(&server.JSzOptions{Account: account, Streams: true})
	// A server that has not started the stream's Raft group yet names itself as the leader.
	led := func(s server.StreamDetail) bool {
		return s.Name == stream && s.Cluster != nil && s.Cluster.Leader != "" && s.Cluster.Leader != srv.Name()
	}
	if err == nil && slices.ContainsFunc(details.Streams, led) {
		return storecheck.Follower
	}
	return storecheck.Candidate
}
