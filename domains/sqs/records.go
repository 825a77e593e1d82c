package sqs

import (
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Bucket has the records of queues and move tasks. Messages are in the engine's logs.
const Bucket = "spinifex-sqs"

const (
	kindQueue        = "queue"
	kindDeletedQueue = "deleted"
	kindMoveTask     = "task"
)

const (
	byName       records.Field = "name"
	byStoreID    records.Field = "store"
	byDeadLetter records.Field = "dead-letter"
	byActivity   records.Field = "activity"
)

func kinds() records.Kinds {
	return records.NewKinds(records.Of[queue](1), records.Of[deletedQueue](1), records.Of[moveTask](1))
}

// queue is a queue's settings. Its ID is queueID of its name.
type queue struct {
	resource.Head
	Name string `json:"name"`
	// StoreID identifies the queue's messages in the engine. A later queue with the same name has another.
	StoreID  string          `json:"store_id"`
	Settings settings        `json:"settings"`
	Policy   resource.Policy `json:"policy,omitzero"`
	// Modified increases with each change of the attributes, even if the clock does not.
	Modified time.Time `json:"modified"`
	Purged   time.Time `json:"purged,omitzero"`
}

// Kind implements records.Record.
func (*queue) Kind() string { return kindQueue }

// IndexTerms implements records.Indexed.
func (q *queue) IndexTerms() []records.Term {
	return []records.Term{byStoreID.Is(q.StoreID), byDeadLetter.Is(q.Settings.Redrive.Target)}
}

// queueID replaces the dot of ".fifo", which separates the parts of a key.
func queueID(name string) string { return strings.Replace(name, ".", "=", 1) }

func findQueue(snap *records.Snapshot, name string) *queue {
	if q := records.Find[queue](snap, queueID(name)); q != nil && q.Name == name {
		return q
	}
	return nil
}

// stored describes the queue to the engine.
func (q *queue) stored() queuelog.Queue {
	return queuelog.Queue{
		Account:       q.Account,
		ID:            q.StoreID,
		Revision:      uint64(q.Modified.UnixMicro()),
		FIFO:          q.Settings.FIFO,
		Retention:     seconds(q.Settings.Retention),
		Delay:         seconds(q.Settings.Delay),
		DedupPerGroup: q.Settings.DeduplicationScope == scopeMessageGroup,
	}
}

// deletedQueue reserves a deleted queue's name for a minute, and stays until its messages are gone. Its ID is the
// queue's StoreID, and Created is the time of the deletion.
type deletedQueue struct {
	resource.Head
	Name string `json:"name"`
	FIFO bool   `json:"fifo,omitzero"`
}

// Kind implements records.Record.
func (*deletedQueue) Kind() string { return kindDeletedQueue }

// IndexTerms implements records.Indexed.
func (d *deletedQueue) IndexTerms() []records.Term { return []records.Term{byName.Is(d.Name)} }

func (d *deletedQueue) stored() queuelog.Queue {
	return queuelog.Queue{Account: d.Account, ID: d.ID, FIFO: d.FIFO, Retention: time.Minute}
}

// States of a move task.
const (
	taskRunning    = "RUNNING"
	taskCancelling = "CANCELLING"
	taskCompleted  = "COMPLETED"
	taskCancelled  = "CANCELLED"
	taskFailed     = "FAILED"
)

// moveTask moves the messages of a dead-letter queue. It is deleted with that queue.
type moveTask struct {
	resource.Head
	// Source is the dead-letter queue's name.
	Source string `json:"source"`
	// Destination is an ARN, or empty to return each message to the queue that it came from.
	Destination string `json:"destination,omitzero"`
	// Rate is in messages a second. Zero is no limit.
	Rate    int    `json:"rate,omitzero"`
	Status  string `json:"status"`
	Failure string `json:"failure,omitzero"`
	Moved   int    `json:"moved,omitzero"`
	ToMove  int    `json:"to_move,omitzero"`
	// SealedCaller is a taskCaller. It is erased when the task ends.
	SealedCaller string `json:"sealed_caller,omitzero"`
}

// Kind implements records.Record.
func (*moveTask) Kind() string { return kindMoveTask }

// IndexTerms implements records.Indexed.
func (t *moveTask) IndexTerms() []records.Term {
	if t.isActive() {
		return []records.Term{byName.Is(t.Source), activeTasks()}
	}
	return []records.Term{byName.Is(t.Source)}
}

func activeTasks() records.Term { return byActivity.Is("active") }

func (t *moveTask) isActive() bool { return t.Status == taskRunning || t.Status == taskCancelling }

func (t *moveTask) finish(status, failure string) {
	t.Status = status
	t.Failure = failure
	t.SealedCaller = ""
}

func (t *moveTask) view(region string) api.ListMessageMoveTasksResultEntry {
	source := queueARN(region, t.Account, t.Source)
	entry := api.ListMessageMoveTasksResultEntry{
		Status:                            &t.Status,
		SourceArn:                         &source,
		DestinationArn:                    resource.Optional(t.Destination),
		MaxNumberOfMessagesPerSecond:      resource.Optional(int32(t.Rate)),
		ApproximateNumberOfMessagesMoved:  new(int64(t.Moved)),
		ApproximateNumberOfMessagesToMove: new(int64(t.ToMove)),
		FailureReason:                     resource.Optional(t.Failure),
		StartedTimestamp:                  new(t.Created.UnixMilli()),
	}
	if t.Status == taskRunning {
		entry.TaskHandle = new(taskHandle{TaskID: t.ID, SourceARN: source}.encode())
	}
	return entry
}
