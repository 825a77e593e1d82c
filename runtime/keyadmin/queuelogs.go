package keyadmin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
)

const (
	// queueLogPatience is longer than a log is without an owner after the loss of a node.
	queueLogPatience = 45 * time.Second
	queueLogPoll     = 250 * time.Millisecond
)

// AwaitQueueLogs waits until the owners of the queues' logs have re-encrypted their messages under a key, for as long
// as they make progress. They continue without the caller.
func (a *KeyAdmin) AwaitQueueLogs(ctx context.Context, key string) error {
	var behind map[string]uint64
	for moved := time.Now(); ; {
		latest, err := queuelog.UnderOtherKeys(ctx, a.conn, a.size, key)
		switch {
		case err == nil && len(latest) == 0:
			return nil
		case err == nil && !maps.Equal(latest, behind):
			if behind == nil {
				a.progress("re-encrypting the stored messages")
			}
			behind = latest
			moved = time.Now()
		case time.Since(moved) < queueLogPatience:
		case err != nil:
			return err
		default:
			return fmt.Errorf("the queue logs %v have made no progress for %v: a backup may be reading them, "+
				"or their owner is down or runs an earlier release", slices.Sorted(maps.Keys(behind)), queueLogPatience)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(queueLogPoll):
		}
	}
}
