package queuelog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
)

// LeasePrefix starts the keys of the logs' leases.
const LeasePrefix = "sqs.log."

// OwnerLoop names the loop that campaigns for those leases. It must not run while the node is drained.
const OwnerLoop = "sqs.logs"

// InternalPrefix starts the IDs of the queues that hold other services' work. They have limits of their own, so that
// a backlog of deliveries cannot block the sends that drain it, and full queues cannot block an account's events.
const InternalPrefix = "work/"

const (
	// MaxSendBytes limits the payloads of one Send together.
	MaxSendBytes = 2 << 20
	// MaxBatch limits the entries of one call, and the messages of one Receive.
	MaxBatch = 1000
	// MaxInFlight limits the messages of a queue that are received and neither deleted nor visible again.
	MaxInFlight = 120_000
	// MaxAccountMessages and MaxAccountBytes limit what the queues of one account store together.
	MaxAccountMessages = 2_000_000
	MaxAccountBytes    = 16 << 30
	// MaxVisibility is how long after a receive ChangeVisibility can keep a message hidden.
	MaxVisibility = 12 * time.Hour
	// DedupWindow is how long a FIFO queue remembers deduplication IDs and receive attempts.
	DedupWindow = 5 * time.Minute
)

// Errors of a whole call.
var (
	// ErrUnavailable means that the log has no owner now, or that the outcome of the call is unknown. Clients retry.
	ErrUnavailable = sqsapi.ErrUnavailable
	// ErrOverloaded means that too many calls are waiting. Nothing was changed.
	ErrOverloaded = errors.New("the message store has too many waiting requests")
	// ErrFull means that there is no room for the call's changes. Nothing was changed.
	ErrFull = errors.New("the message store is full")
	// ErrAccountFull is the ErrFull of an account that has reached MaxAccountMessages or MaxAccountBytes.
	ErrAccountFull = fmt.Errorf("%w: the queues of an account can store %d messages and %d GiB",
		ErrFull, MaxAccountMessages, MaxAccountBytes>>30)
	// ErrTooLarge means that a call exceeds MaxSendBytes or MaxBatch.
	ErrTooLarge = errors.New("the request is too large")
	// ErrInFlightLimit is the result of a Receive without Wait on a standard queue that has reached MaxInFlight.
	ErrInFlightLimit = errors.New("the queue has too many messages in flight")
	// ErrQueueDeleted means that Drop has removed the queue.
	ErrQueueDeleted = errors.New("the queue was deleted")
)

// Errors of one entry of Delete or ChangeVisibility.
var (
	// ErrInvalidReceipt means that the queue did not issue the receipt handle.
	ErrInvalidReceipt = errors.New("the receipt handle is not valid for this queue")
	// ErrReceiptExpired means that the message of a FIFO queue was received again, or is visible again.
	ErrReceiptExpired = errors.New("the receipt handle has expired")
	// ErrMessageGone means that ChangeVisibility did not find the message. Delete succeeds in that case.
	ErrMessageGone = errors.New("the message does not exist")
	// ErrNotInFlight means that ChangeVisibility found the message visible. Only earlier releases return it.
	ErrNotInFlight = errors.New("the message is not in flight")
	// ErrVisibilityTooLong means that the message would stay hidden for more than MaxVisibility after its receive.
	ErrVisibilityTooLong = errors.New("the total visibility timeout exceeds 12 hours")
)

// Queue identifies a queue and carries its settings. A queue needs no creation: every call brings this value.
type Queue struct {
	// Account selects the log.
	Account string
	// ID is unique in the account. A queue that is deleted and created again must get a new ID.
	ID string
	// Revision grows with each change of the settings. Retention and Delay of an older revision are ignored.
	Revision uint64
	// FIFO never changes for an ID.
	FIFO bool
	// Retention is how long a message is kept. It must be positive.
	Retention time.Duration
	// Delay hides the messages of a FIFO queue, including those already sent, and overrides Outgoing.Delay.
	Delay time.Duration
	// DedupPerGroup limits the scope of a deduplication ID to its message group.
	DedupPerGroup bool
}

// Outgoing is a message to send.
type Outgoing struct {
	// Payload is opaque. The engine encrypts it under the cloud's sealing key.
	Payload []byte
	// Delay hides the message. In a FIFO queue, the later messages of its group wait too.
	Delay time.Duration
	// Group orders the messages of a FIFO queue. A standard queue only stores it.
	Group string
	// DedupID makes a FIFO queue drop repetitions within DedupWindow. Empty means no deduplication.
	DedupID string
	// Continuation doubles the storage limits for the send that has this message.
	Continuation bool
	// OverQuota, like Continuation, exempts the send that has this message from the account's quota.
	OverQuota bool `json:"-"`
	// Delivery marks a message from a service, which sends it again after a rejection.
	Delivery bool `json:"-"`
}

// Sent is the result for one Outgoing. A duplicate has the ID and Sequence of the original.
type Sent struct {
	// ID has the form of a UUID.
	ID string
	// Sequence increases within a queue.
	Sequence  uint64
	Duplicate bool
}

// ReceiveOptions are the parameters of Receive.
type ReceiveOptions struct {
	// Max is the most messages to return.
	Max int
	// MaxBytes limits their total size, but never holds back the first. The default and maximum is 4 MiB.
	MaxBytes int
	// OnePerGroup takes at most one message from each group of a FIFO queue.
	OnePerGroup bool
	// Unlimited ignores MaxInFlight.
	Unlimited bool
	// Visibility is how long the messages stay hidden.
	Visibility time.Duration
	// Wait is how long to wait for the first message.
	Wait time.Duration
	// AttemptID makes a repeated receive on a FIFO queue return the same messages and receipt handles.
	AttemptID string
	// Redrive is nil if the queue has no dead-letter queue.
	Redrive *Redrive
}

// Redrive moves a message to a dead-letter queue instead of delivering it more than MaxReceives times.
type Redrive struct {
	// Target must be another queue of the same account and type.
	Target      Queue
	MaxReceives int
	// Source becomes Message.DeadLetterSource. It is normally the ARN of the queue that the message leaves.
	Source string
}

// Message is a received message.
type Message struct {
	ID       string
	Sequence uint64
	Receipt  string
	Payload  []byte
	Group    string
	DedupID  string
	// Receives includes this receive.
	Receives         int
	SentAt           time.Time
	FirstReceivedAt  time.Time
	DeadLetterSource string
}

// VisibilityChange hides a message for Timeout from now.
type VisibilityChange struct {
	Receipt string
	Timeout time.Duration
}

// Stats describes the messages of a queue.
type Stats struct {
	Account, ID                string
	Visible, InFlight, Delayed int
	// Groups counts the message groups of a FIFO queue that have messages in flight.
	Groups int
	// Oldest is when the oldest message was sent. It is zero for an empty queue.
	Oldest time.Time
}

// Messages is the interface of Engine. Every method works on any daemon, and returns once its changes are durable.
type Messages interface {
	// Send stores all of the messages or none, in order.
	Send(ctx context.Context, q Queue, messages []Outgoing) ([]Sent, error)
	// Receive hides and returns visible messages. It returns none if opts.Wait passes without any.
	Receive(ctx context.Context, q Queue, opts ReceiveOptions) ([]Message, error)
	// Delete deletes received messages. It returns one error or nil for each receipt handle.
	Delete(ctx context.Context, q Queue, receipts []string) ([]error, error)
	// ChangeVisibility returns one error or nil for each change.
	ChangeVisibility(ctx context.Context, q Queue, changes []VisibilityChange) ([]error, error)
	// Configure applies a new Retention and Delay to the stored messages without waiting for the queue's next call.
	Configure(ctx context.Context, q Queue) error
	// Purge deletes all messages of a queue.
	Purge(ctx context.Context, q Queue) error
	// Drop deletes all messages of a queue. Its long polls and late sends fail with ErrQueueDeleted.
	Drop(ctx context.Context, q Queue) error
	// DropAccount deletes the messages of all queues of an account.
	DropAccount(ctx context.Context, account string) error
	// Stats counts the messages of a queue.
	Stats(ctx context.Context, q Queue) (Stats, error)
	// LocalStats describes the queues that have messages and whose logs this process owns. It does no I/O. Together,
	// the daemons report each queue once.
	LocalStats() []Stats
	// Owns reports whether this process owns the log of an account's queues. It does no I/O.
	Owns(account string) bool
	// Unused reports whether the log of an account's queues does not exist yet, so that they are empty and have no
	// owner. It does no I/O once the log exists.
	Unused(ctx context.Context, account string) (bool, error)
}
