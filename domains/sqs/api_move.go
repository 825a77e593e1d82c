package sqs

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	maxMoveRate    = 500
	maxActiveTasks = 100
	// keptTasks is how many tasks of a queue stay listed.
	keptTasks = 10
)

// taskHandle names the task's queue, because CancelMessageMoveTask is authorized on it.
type taskHandle struct {
	TaskID    string `json:"taskId"`
	SourceARN string `json:"sourceArn"`
}

func (h taskHandle) encode() string {
	text, _ := json.Marshal(h) // strings always encode
	return base64.StdEncoding.EncodeToString(text)
}

func decodeTaskHandle(text string) (handle taskHandle, ok bool) {
	data, err := base64.StdEncoding.DecodeString(text)
	ok = err == nil && json.Unmarshal(data, &handle) == nil && handle.SourceARN != ""
	return handle, ok
}

// taskCaller is the principal that started a task. The task sends and uses KMS keys with that principal's permissions.
type taskCaller struct {
	Call aws.Call       `json:"call"`
	Key  *aws.CallerKey `json:"key"`
}

func (t *moveTask) sealingContext() string {
	return Bucket + " " + records.Key(t.Account, kindMoveTask, t.ID)
}

func resourceNotFound(parameter string) *aws.Error {
	return aws.Errorf(api.CodeResourceNotFoundException,
		"The resource that you specified for the %s parameter doesn't exist.", parameter)
}

// taskQueue finds a queue that a parameter names. Tasks work only on the queues of the caller's account.
func (s *Service) taskQueue(snap *records.Snapshot, parameter, arn string) (*queue, error) {
	if parsed, err := aws.ParseARN(arn); err != nil || parsed.Service != signingName {
		return nil, invalidValue(parameter, resource.Clip(arn), "It must be the ARN of a queue.")
	}
	q, err := s.findByARN(snap, arn)
	if clientFault(err) != nil {
		return nil, resourceNotFound(parameter)
	}
	return q, err
}

// StartMessageMoveTask starts to move the messages that a dead-letter queue has now.
func (s *Service) StartMessageMoveTask(
	ctx context.Context, call *aws.Call, in *api.StartMessageMoveTaskRequest,
) (*api.StartMessageMoveTaskResult, error) {
	task, err := s.newMoveTask(ctx, call, in)
	if err != nil {
		return nil, err
	}
	err = s.change(ctx, call.Account, func(tx *records.Tx, snap *records.Snapshot) error {
		if err := s.checkMoveTask(snap, task); err != nil {
			return err
		}
		earlier := tasksOf(snap, task.Source)
		for _, old := range earlier[min(len(earlier), keptTasks-1):] {
			tx.Delete(old)
		}
		tx.Put(task)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &api.StartMessageMoveTaskResult{TaskHandle: task.view(s.host.Region).TaskHandle}, nil
}

func (s *Service) newMoveTask(
	ctx context.Context, call *aws.Call, in *api.StartMessageMoveTaskRequest,
) (*moveTask, error) {
	rate, err := boundedParameter("MaxNumberOfMessagesPerSecond", in.MaxNumberOfMessagesPerSecond, 0, 1, maxMoveRate)
	if err != nil {
		return nil, err
	}
	snap, err := s.completeSnapshot(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	source, err := s.taskQueue(snap, "SourceArn", *in.SourceArn)
	if err != nil {
		return nil, err
	}
	stats, err := s.messages.Stats(ctx, source.stored())
	if err != nil {
		return nil, engineError(err)
	}
	task := &moveTask{
		Head:        resource.Head{Account: call.Account, ID: resource.NewUUID(), Created: time.Now().UTC()},
		Source:      source.Name,
		Destination: resource.Value(in.DestinationArn),
		Rate:        rate,
		Status:      taskRunning,
		ToMove:      stats.Visible + stats.InFlight,
	}
	caller, err := json.Marshal(taskCaller{Call: *call, Key: call.Key})
	if err != nil {
		return nil, err
	}
	task.SealedCaller, err = s.host.Sealer.Seal(caller, task.sealingContext())
	return task, err
}

func (s *Service) checkMoveTask(snap *records.Snapshot, task *moveTask) error {
	arn := queueARN(s.host.Region, task.Account, task.Source)
	source, err := s.taskQueue(snap, "SourceArn", arn)
	if err != nil {
		return err
	}
	if records.Count[queue](snap, byDeadLetter.Is(arn)) == 0 {
		return invalidParameter("Source queue must be configured as a Dead Letter Queue.")
	}
	if task.Destination != "" {
		destination, err := s.taskQueue(snap, "DestinationArn", task.Destination)
		if err != nil {
			return err
		}
		if destination == source || destination.Settings.FIFO != source.Settings.FIFO {
			return invalidParameter("The destination must be another queue of the same type as the source.")
		}
	}
	if slices.ContainsFunc(tasksOf(snap, task.Source), (*moveTask).isActive) {
		return invalidParameter("There is already a task running. Only one active task is allowed for a source " +
			"queue arn at a given time.")
	}
	if records.Count[moveTask](snap, activeTasks()) >= maxActiveTasks {
		return aws.Errorf(api.CodeRequestThrottled, "An account can have at most %d active tasks.", maxActiveTasks)
	}
	return nil
}

// tasksOf returns a queue's tasks, the newest first.
func tasksOf(snap *records.Snapshot, name string) []*moveTask {
	return slices.SortedFunc(records.Where[moveTask](snap, byName.Is(name)), func(a, b *moveTask) int {
		return b.Created.Compare(a.Created)
	})
}

// ListMessageMoveTasks lists the most recent tasks of a dead-letter queue.
func (s *Service) ListMessageMoveTasks(
	ctx context.Context, call *aws.Call, in *api.ListMessageMoveTasksRequest,
) (*api.ListMessageMoveTasksResult, error) {
	limit, err := boundedParameter("MaxResults", in.MaxResults, 1, 1, keptTasks)
	if err != nil {
		return nil, err
	}
	snap, err := s.completeSnapshot(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	source, err := s.taskQueue(snap, "SourceArn", *in.SourceArn)
	if err != nil {
		return nil, err
	}
	out := &api.ListMessageMoveTasksResult{Results: []api.ListMessageMoveTasksResultEntry{}}
	tasks := tasksOf(snap, source.Name)
	for _, task := range tasks[:min(len(tasks), limit)] {
		out.Results = append(out.Results, task.view(s.host.Region))
	}
	return out, nil
}

// CancelMessageMoveTask stops a running task. The messages that it has moved stay at their destination.
func (s *Service) CancelMessageMoveTask(
	ctx context.Context, call *aws.Call, in *api.CancelMessageMoveTaskRequest,
) (*api.CancelMessageMoveTaskResult, error) {
	handle, ok := decodeTaskHandle(*in.TaskHandle)
	if !ok {
		return nil, invalidValue("TaskHandle", resource.Clip(*in.TaskHandle), "It is not the handle of a task.")
	}
	var moved int64
	err := s.change(ctx, call.Account, func(tx *records.Tx, _ *records.Snapshot) error {
		task := records.Edit[moveTask](tx, call.Account, handle.TaskID)
		// The caller was authorized on the handle's queue, so that must be the task's.
		if task == nil || queueARN(s.host.Region, task.Account, task.Source) != handle.SourceARN {
			return aws.Errorf(api.CodeResourceNotFoundException, "Task does not exist.")
		}
		if task.Status != taskRunning {
			return invalidParameter("Only a running task can be cancelled. The task is %s.", task.Status)
		}
		task.Status = taskCancelling
		moved = int64(task.Moved)
		tx.Put(task)
		return nil
	})
	return &api.CancelMessageMoveTaskResult{ApproximateNumberOfMessagesMoved: &moved}, err
}
