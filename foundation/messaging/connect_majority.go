package messaging

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
)

// moveAfter is how many questions in a row JetStream leaves unanswered before the connection moves on.
const moveAfter = 3

// KeepAnswered moves the connection to another server when JetStream has not answered through this one for three
// times every, until ctx ends; it returns the cause. A server that is cut off from the majority of its cluster keeps
// its clients, whose connections are well, and can do nothing for them. A connection within the process, or with
// only one server to go to, stays where it is.
func (c *Conn) KeepAnswered(ctx context.Context, every time.Duration) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for silent := 0; ; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
		if c.nc.Status() != nats.CONNECTED || c.inProcess || len(c.nc.Servers()) < 2 {
			silent = 0
			continue
		}
		if c.Answered(ctx, every) {
			silent = 0
			continue
		}
		if silent++; silent < moveAfter {
			continue
		}
		c.log.Warn("JetStream is not responding through this server; trying another", "server",
			c.nc.ConnectedServerName())
		if err := c.nc.ForceReconnect(); err != nil && !errors.Is(err, nats.ErrConnectionClosed) {
			c.log.Warn("cannot switch NATS server", "error", err)
		}
		silent = 0
	}
}

// Answered asks JetStream for the account, which only a leader of the cluster's servers can tell of, and reports
// whether an answer came in time.
func (c *Conn) Answered(ctx context.Context, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	_, err := c.js.AccountInfo(ctx)
	return err == nil
}

// SeesStreams reports whether the user of the connection may list all streams; it does not wait longer than within.
func (c *Conn) SeesStreams(ctx context.Context, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	_, err := c.nc.RequestWithContext(ctx, "$JS.API.STREAM.NAMES", nil)
	return err == nil
}
