package invoke

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const (
	// relayLife is how long a gateway keeps using a daemon before it asks for one again.
	relayLife = 2 * time.Second
	// relayTries is how many daemons a gateway tries for one invocation.
	relayTries = 3
)

// findRelayCall returns the node of a running daemon.
var findRelayCall = rpc.Method[rpc.None, string]{
	Subject:  "spinifex.lambda.relay",
	From:     []rpc.Role{rpc.Gateway},
	Request:  rpc.Empty{},
	Response: rpc.Envelope[string]{Field: "node"},
}

// relayClient is the executor of a gateway without a daemon. It passes jobs to the router of a daemon.
type relayClient struct {
	endpoint rpc.Endpoint

	mu     sync.Mutex
	daemon string
	found  time.Time
}

func (c *relayClient) run(ctx context.Context, j *job) (*outcome, error) {
	var last error
	for try := range relayTries {
		daemon, err := c.findDaemon(ctx, try > 0)
		if err != nil {
			last = err
			continue
		}
		out, err := remote{c.endpoint.Conn, relayAddress(daemon, c.endpoint.Node)}.run(ctx, j)
		if _, refused := err.(*refusal); !refused {
			return out, err
		}
		last = errors.New(err.Error())
	}
	return nil, serviceFailure("No daemon responds. Try again.").WithCause(last)
}

func (c *relayClient) findDaemon(ctx context.Context, again bool) (string, error) {
	c.mu.Lock()
	daemon := c.daemon
	recent := time.Since(c.found) < relayLife
	c.mu.Unlock()
	if recent && !again {
		return daemon, nil
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	daemon, err := findRelayCall.Call(ctx, c.endpoint, rpc.None{})
	if err != nil {
		return "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.daemon = daemon
	c.found = time.Now()
	return daemon, nil
}
