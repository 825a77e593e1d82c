package sqs

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sqs"
)

// failAll sends messages to a queue whose maxReceiveCount is 1, and lets them reach its dead-letter queue.
func (r *rig) failAll(arn *string, bodies ...string) {
	r.t.Helper()
	r.put(arn, bodies...)
	require.Len(r.t, r.peek(arn), len(bodies))
	require.Empty(r.t, r.peek(arn))
}

func (r *rig) startTask(in api.StartMessageMoveTaskRequest) error {
	_, err := r.StartMessageMoveTask(r.t.Context(), r.call, &in)
	return err
}

func (r *rig) newestTask(name string) *moveTask {
	return tasksOf(r.records.Snapshot(testAccount), name)[0]
}

func TestMoveTask_ReturnsMessagesToTheirSourcesAcrossLeaders(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		stop := r.start(r.runMaintenance)
		dead := r.create("dead")
		first := r.create("first", attrRedrive, redriveTo(dead))
		second := r.create("second", attrRedrive, redriveTo(dead))
		firstBodies := strings.Split("abcdefghi", "")
		r.failAll(first, firstBodies...)
		r.failAll(second, "x", "y", "z")

		in := api.StartMessageMoveTaskRequest{SourceArn: dead, MaxNumberOfMessagesPerSecond: new(int32(2))}
		require.NoError(t, r.startTask(in))
		assertCode(t, codeInvalidParameter, r.startTask(in))
		advance(2500 * time.Millisecond)
		stop()
		assert.InDelta(t, 5, r.newestTask("dead").Moved, 1, "two messages a second")

		r.start(r.runMaintenance)
		advance(time.Minute)
		task := r.newestTask("dead")
		assert.Equal(t, taskCompleted, task.Status)
		assert.Equal(t, 12, task.Moved)
		assert.Empty(t, task.SealedCaller)
		assert.ElementsMatch(t, firstBodies, r.peek(first))
		assert.ElementsMatch(t, []string{"x", "y", "z"}, r.peek(second))
		assert.Empty(t, r.peek(dead))
	})
}

func TestMoveTask_FailsWithoutLosingMessages(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		r.start(r.runMaintenance)
		dead := r.create("dead")
		assertCode(t, codeInvalidParameter, r.startTask(api.StartMessageMoveTaskRequest{SourceArn: dead}))
		r.create("source", attrRedrive, redriveTo(dead))
		r.put(dead, "direct")
		key := r.kms.CreateKey(testAccount)
		encrypted := r.create("encrypted", attrKMSKey, key)
		run := func(destination *string) *moveTask {
			in := api.StartMessageMoveTaskRequest{SourceArn: dead, DestinationArn: destination}
			require.NoError(t, r.startTask(in))
			advance(10 * time.Second)
			return r.newestTask("dead")
		}

		assert.Equal(t, codeUnknownSource, run(nil).Failure)
		r.kms.Disable(key)
		assert.Contains(t, run(encrypted).Failure, api.CodeKmsDisabled)
		assert.Equal(t, []string{"direct"}, r.peek(dead))
		r.kms.Enable(key)
		assert.Equal(t, taskCompleted, run(encrypted).Status)
		assert.Equal(t, []string{"direct"}, r.peek(encrypted))

		q, err := r.currentQueue(t.Context(), *dead)
		require.NoError(t, err)
		_, err = r.messages.Send(t.Context(), q.stored(), []queuelog.Outgoing{{Payload: []byte{0}}})
		require.NoError(t, err)
		assert.Contains(t, run(encrypted).Failure, "damaged")

		for range keptTasks {
			run(nil)
		}
		assert.Equal(t, keptTasks, r.records.Snapshot(testAccount).Len(kindMoveTask))
		r.remove(dead)
		assert.Zero(t, r.records.Snapshot(testAccount).Len(kindMoveTask))
	})
}

// troubledEngine refuses its first send for lack of space, and outlasts the receipt handles with its second.
type troubledEngine struct {
	queuelog.Messages
	sends int
}

func (e *troubledEngine) Send(ctx context.Context, q queuelog.Queue, m []queuelog.Outgoing) ([]queuelog.Sent, error) {
	e.sends++
	switch e.sends {
	case 1:
		return nil, queuelog.ErrFull
	case 2:
		advance(moveVisibility + time.Second)
	}
	return e.Messages.Send(ctx, q, m)
}

func TestMoveTask_FullStoreAndExpiredReceipts(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		dead := r.create("dead.fifo", attrFIFO, "true")
		source := r.create("source.fifo", attrFIFO, "true", attrRedrive, redriveTo(dead))
		_, err := r.SendMessage(t.Context(), r.call, &api.SendMessageRequest{
			QueueUrl: dead, MessageBody: new("m"), MessageGroupId: new("g"), MessageDeduplicationId: new("1"),
		})
		require.NoError(t, err)
		r.messages = &troubledEngine{Messages: r.messages}
		r.start(r.runMaintenance)
		require.NoError(t, r.startTask(api.StartMessageMoveTaskRequest{SourceArn: dead, DestinationArn: source}))
		advance(2 * time.Minute)

		assert.Equal(t, taskCompleted, r.newestTask("dead.fifo").Status)
		assert.Empty(t, r.peek(dead))
		assert.Equal(t, []string{"m"}, r.peek(source))
	})
}
