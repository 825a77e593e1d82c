package node

import (
	"context"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// Inspector tells the other members of a cluster about this node's copies of streams, also before its server starts.
type Inspector struct {
	store  storecheck.Store
	server atomic.Pointer[NATSServer]
}

// NewInspector returns the Inspector of a cluster's member. Pass it to StartNATS.
func NewInspector(data *DataDir) *Inspector { return &Inspector{store: Store(data, true)} }

// Inspect verifies this node's copy of a stream. It may block.
func (i *Inspector) Inspect(ctx context.Context, stream string) (storecheck.Copy, error) {
	found, err := i.store.Inspect(ctx, stream)
	n := i.server.Load()
	inPlace := found.Condition == storecheck.CopyIntact || found.Damage != ""
	if err != nil || n == nil || !inPlace {
		return found, err
	}
	found.Role = n.roleIn(stream)
	if found.Damage != "" && found.Role != "" {
		// The other node waits until this one yields the stream, and the next verification can be an hour from now.
		n.scrubber.Record(stream, found.Damage)
	}
	return found, nil
}

func (n *NATSServer) roleIn(stream string) storecheck.Role {
	srv := n.running()
	switch {
	case srv == nil || !srv.Running() || !srv.JetStreamEnabled():
		return ""
	case srv.JetStreamIsStreamLeader(server.DEFAULT_GLOBAL_ACCOUNT, stream):
		return storecheck.Leader
	}
	return storecheck.Follower
}
