package node

import (
	"fmt"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
	"golang.org/x/sync/errgroup"
)

// YieldStreams hands the leadership of every stream that this server leads to another, and returns their number. It
// does not keep the server from being elected again.
func (n *NATSServer) YieldStreams() (int, error) {
	srv := n.running()
	info, err := srv.Jsz(&server.JSzOptions{Accounts: true, Streams: true})
	if err != nil {
		return 0, fmt.Errorf("list the streams: %w", err)
	}
	// Each stream writes to the disk as it steps down, which may be slow.
	var steps errgroup.Group
	var yielded atomic.Int64
	for _, account := range info.AccountDetails {
		for _, stream := range account.Streams {
			steps.Go(func() error {
				replicated := stream.Cluster != nil && len(stream.Cluster.Replicas) > 0
				if !replicated || !srv.JetStreamIsStreamLeader(account.Id, stream.Name) {
					return nil
				}
				if err := srv.JetStreamStepdownStream(account.Id, stream.Name); err != nil {
					return fmt.Errorf("step down from stream %s: %w", stream.Name, err)
				}
				yielded.Add(1)
				return nil
			})
		}
	}
	err = steps.Wait()
	return int(yielded.Load()), err
}
