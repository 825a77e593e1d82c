package workqueue

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/writecheck"
)

// IDPrefix starts the engine's IDs of all work queues.
const IDPrefix = queuelog.InternalPrefix

const retention = 14 * 24 * time.Hour

// ErrNotEnabled means that some node still runs a release without queues.
var ErrNotEnabled = fmt.Errorf("work queues %w", formats.ErrNotEnabled)

// Queues implements sqsapi.WorkQueues.
type Queues struct {
	engine        *queuelog.Engine
	formatEnabled func(formats.Feature) bool
	clock         *cloudtime.Clock
	log           *slog.Logger
}

var _ sqsapi.WorkQueues = (*Queues)(nil)

// New returns the work queues of a daemon. It does no I/O.
func New(host domainapi.Host, engine *queuelog.Engine) *Queues {
	return &Queues{engine: engine, formatEnabled: host.FormatEnabled, clock: host.Clock, log: host.Log}
}

func queueOf(name, account string) queuelog.Queue {
	return queuelog.Queue{Account: account, ID: IDPrefix + name, FIFO: true, Retention: retention}
}

// Enqueue implements sqsapi.WorkQueues.
func (w *Queues) Enqueue(ctx context.Context, queue string, items ...sqsapi.Item) error {
	if len(items) > 0 && !w.formatEnabled(formats.Queues) {
		return ErrNotEnabled
	}
	var accounts []string
	messages := map[string][]queuelog.Outgoing{}
	for _, item := range items {
		if len(item.Body) > sqsapi.MaxItemBytes {
			return fmt.Errorf("enqueue to %s: %w: an item has %d bytes, and the limit is %d",
				queue, queuelog.ErrTooLarge, len(item.Body), sqsapi.MaxItemBytes)
		}
		if messages[item.Account] == nil {
			accounts = append(accounts, item.Account)
		}
		messages[item.Account] = append(messages[item.Account], outgoing(item))
	}
	return sendAll(accounts, func(account string) error {
		// The log's owner writes under its own context. It would accept what a wrong clock here has made due.
		if err := writecheck.Err(ctx, ""); err != nil {
			return fmt.Errorf("enqueue to %s: %w: %w", queue, sqsapi.ErrUnavailable, err)
		}
		for rest := messages[account]; len(rest) > 0; {
			n := batchSize(rest)
			if _, err := w.engine.Send(ctx, queueOf(queue, account), rest[:n]); err != nil {
				return fmt.Errorf("enqueue to %s: %w", queue, err)
			}
			rest = rest[n:]
		}
		return nil
	})
}

// sendAll calls send for each account. An account that is full does not keep the others from being served.
func sendAll(accounts []string, send func(account string) error) error {
	var full []string
	for _, account := range accounts {
		err := send(account)
		if errors.Is(err, queuelog.ErrAccountFull) || errors.Is(err, queuelog.ErrQuota) {
			full = append(full, account)
		} else if err != nil {
			return err
		}
	}
	if len(full) > 0 {
		return &sqsapi.FullError{Accounts: full}
	}
	return nil
}

func outgoing(item sqsapi.Item) queuelog.Outgoing {
	group := "named/" + item.Group
	if item.Group == "" {
		group = rand.Text()
	}
	return queuelog.Outgoing{
		Payload:      item.Body,
		Delay:        item.Delay,
		Group:        group,
		DedupID:      item.DeduplicationID,
		Continuation: item.Continuation,
		OverQuota:    item.OverQuota,
		Delivery:     !item.FromClient,
	}
}

// batchSize returns how many of the messages fit into one send.
func batchSize(messages []queuelog.Outgoing) int {
	bytes := 0
	for i, m := range messages {
		bytes += len(m.Payload)
		if i == queuelog.MaxBatch || bytes > queuelog.MaxSendBytes {
			return i
		}
	}
	return len(messages)
}
