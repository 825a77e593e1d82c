// Package sqsapi is what other services use of SQS: durable queues for their own background work.
package sqsapi

import (
	"context"
	"errors"
	"strings"
	"time"
)

// MaxItemBytes limits an Item's Body. It fits a payload of 1 MiB together with its metadata.
const MaxItemBytes = 3 << 19

// LongHandlerTimeout is how long a Handler of ConsumeLong may take.
const LongHandlerTimeout = 30 * time.Minute

// Done is the result of a Handler that is finished with an item, whether or not it succeeded.
const Done time.Duration = -1

// ErrUnavailable is wrapped by the error of an Enqueue that found no node to store its items, as during a failover.
// SQS's own health check reports a lasting outage, so callers only need to try again.
var ErrUnavailable = errors.New("the message store is unavailable")

// WorkQueues holds work that must survive the loss of a node. A queue is named by a constant of its service, such as
// "sns", needs no creation, and is invisible to accounts. Items are sealed, and expire after 14 days.
type WorkQueues interface {
	// Enqueue returns once all items are stored. After an error, any of them may have been stored; see FullError.
	Enqueue(ctx context.Context, queue string, items ...Item) error
	// Consume passes items to handle until ctx ends, concurrently and at least once each. Every daemon runs it, without
	// a lease. An account whose items are slow does not hold up other accounts.
	Consume(ctx context.Context, queue string, handle Handler) error
	// ConsumeLong is Consume for handlers that take up to LongHandlerTimeout. A heartbeat keeps their items hidden, so
	// the items of a daemon that dies are due again within 20 seconds.
	ConsumeLong(ctx context.Context, queue string, handle Handler) error
}

// FullError is the error of an Enqueue that stored all items except those of accounts with too much pending work.
type FullError struct{ Accounts []string }

// FullReason explains a FullError to a user. It follows a subject such as "The account".
const FullReason = "has too many waiting deliveries, or has reached its storage quota sqs.delivery-bytes."

// Error names the accounts.
func (e *FullError) Error() string {
	return "too many deliveries are pending for account " + strings.Join(e.Accounts, ", ")
}

// Item is one piece of work.
type Item struct {
	// Account is the account that the work is done for. Its items are deleted with it.
	Account string
	Body    []byte
	// Delay postpones the first attempt.
	Delay time.Duration
	// Group, if set, orders the item: the next one of the same account and group waits until this one is Done.
	Group string
	// DeduplicationID, if set, drops the item if the account enqueued one with the same ID in the last five minutes.
	DeduplicationID string
	// Continuation marks an item that a Handler enqueues in order to finish another. It is accepted up to twice the
	// storage limits, so that a backlog at the limit can still drain.
	Continuation bool
	// OverQuota accepts the item even if the account is at its quota, because a deletion depends on it.
	OverQuota bool
	// FromClient marks an item of a client's call. On a nearly full disk its rejection counts against the account.
	// That of other items does not, because services retry them.
	FromClient bool
}

// Delivery is one attempt at an item.
type Delivery struct {
	Account string
	Body    []byte
	// Attempt starts at 1.
	Attempt    int
	EnqueuedAt time.Time
	// Share is how many of the account's items this daemon runs at once.
	Share int
}

// Handler processes an item. With Consume its context ends after 45 seconds. It returns Done, or the time to wait
// before the next attempt, which is cut to 12 hours.
type Handler func(ctx context.Context, delivery Delivery) time.Duration
