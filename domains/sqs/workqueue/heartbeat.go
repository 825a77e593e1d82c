package workqueue

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
)

// keepHidden renews the visibility timeout of an item until stop is called. stop waits for a running renewal, which
// could otherwise overwrite the delay that the handler asks for.
func (c *consumer) keepHidden(ctx context.Context, q queuelog.Queue, m queuelog.Message) (stop func()) {
	if c.limits.heartbeat == 0 {
		return func() {}
	}
	stopping := make(chan struct{})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		ticker := time.NewTicker(c.limits.heartbeat)
		defer ticker.Stop()
		for {
			select {
			case <-stopping:
				return
			case <-ticker.C:
				c.renew(ctx, q, m)
			}
		}
	}()
	return func() {
		close(stopping)
		<-stopped
	}
}

// renew does not stop the handler if it fails: at worst the item runs twice.
func (c *consumer) renew(ctx context.Context, q queuelog.Queue, m queuelog.Message) {
	ctx, cancel := context.WithTimeout(ctx, c.limits.heartbeat)
	defer cancel()
	change := queuelog.VisibilityChange{Receipt: m.Receipt, Timeout: c.limits.visibility}
	if _, err := c.engine.ChangeVisibility(ctx, q, []queuelog.VisibilityChange{change}); err != nil {
		c.log.Debug("cannot renew a running work item", "queue", c.name, "account", q.Account, "error", err)
	}
}
