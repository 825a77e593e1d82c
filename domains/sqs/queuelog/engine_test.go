package queuelog_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/domains/sqs/queuelog/queuelogtest"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/replog"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const account = "111122223333"

func standard(id string) queuelog.Queue {
	return queuelog.Queue{Account: account, ID: id, Retention: time.Hour}
}

func fifo(id string) queuelog.Queue {
	return queuelog.Queue{Account: account, ID: id, Retention: time.Hour, FIFO: true}
}

func send(t *testing.T, e *queuelog.Engine, q queuelog.Queue, payload string) queuelog.Sent {
	t.Helper()
	sent, err := e.Send(t.Context(), q, []queuelog.Outgoing{{Payload: []byte(payload), Group: "g", DedupID: payload}})
	require.NoError(t, err)
	return sent[0]
}

func receive(t *testing.T, e *queuelog.Engine, q queuelog.Queue, opts queuelog.ReceiveOptions) []queuelog.Message {
	t.Helper()
	messages, err := e.Receive(t.Context(), q, opts)
	require.NoError(t, err)
	return messages
}

func remove(t *testing.T, e *queuelog.Engine, q queuelog.Queue, receipt string) error {
	t.Helper()
	results, err := e.Delete(t.Context(), q, []string{receipt})
	require.NoError(t, err)
	return results[0]
}

func payloads(messages []queuelog.Message) (all []string) {
	for _, m := range messages {
		all = append(all, string(m.Payload))
	}
	return all
}

func upToTen(visibility, wait time.Duration) queuelog.ReceiveOptions {
	return queuelog.ReceiveOptions{Max: 10, Visibility: visibility, Wait: wait}
}

func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// faultyLog is a log whose appends can fail.
type faultyLog struct {
	queuelogtest.Log
	full, offline, unreadable, loseResponses, backup atomic.Bool
	appends                                          atomic.Int64
	// leaderFull rejects appends in a way that does not rule out that they are stored.
	leaderFull atomic.Bool
	// missing is a record that reads skip, and dropped one that a salvage has replaced.
	missing, dropped atomic.Uint64
	// responseDelay is how long the response to an append takes after the record is stored.
	responseDelay atomic.Int64
	// beforeResponse, if set, is called at the start of that delay.
	beforeResponse atomic.Pointer[context.CancelFunc]
}

func (l *faultyLog) Append(ctx context.Context, after uint64, record []byte) error {
	<-time.After(time.Millisecond)
	if l.full.Load() {
		return kvstore.ErrFull
	}
	if l.leaderFull.Load() {
		return replog.ErrLeaderFull
	}
	if l.offline.Load() {
		return context.DeadlineExceeded
	}
	err := l.Log.Append(ctx, after, record)
	if err == nil {
		l.appends.Add(1)
	}
	if call := l.beforeResponse.Load(); call != nil {
		(*call)()
	}
	select {
	case <-time.After(time.Duration(l.responseDelay.Load())):
	case <-ctx.Done():
		return ctx.Err()
	}
	if err == nil && l.loseResponses.Load() {
		return context.DeadlineExceeded
	}
	return err
}

func (l *faultyLog) Next(ctx context.Context, after uint64) (uint64, []byte, error) {
	if l.unreadable.Load() {
		return 0, nil, context.DeadlineExceeded
	}
	if after+1 == l.dropped.Load() {
		return after + 1, []byte(queuelog.DroppedRecord), nil
	}
	if after+1 == l.missing.Load() {
		after++
	}
	return l.Log.Next(ctx, after)
}

func (l *faultyLog) Trim(ctx context.Context, before uint64) error {
	if l.backup.Load() {
		return kvstore.ErrConflict
	}
	return l.Log.Trim(ctx, before)
}

// startOn starts an engine that keeps the test account's messages in log.
func startOn(t *testing.T, log *faultyLog) (*queuelog.Engine, func()) {
	e, stop := queuelogtest.Start(t, func(id string) queuelog.Log {
		if id == queuelog.LogID(account) {
			return log
		}
		return &queuelogtest.Log{}
	})
	advance(10 * time.Millisecond)
	return e, stop
}

func TestReceive_LongPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := queuelogtest.New(t)
		q, dead := standard("q"), standard("dead")
		start := time.Now()
		assert.Empty(t, receive(t, e, q, upToTen(time.Minute, 20*time.Second)))
		assert.Equal(t, 20*time.Second, time.Since(start))

		time.AfterFunc(3*time.Second, func() { send(t, e, q, "one") })
		assert.Equal(t, []string{"one"}, payloads(receive(t, e, q, upToTen(5*time.Second, 20*time.Second))))
		assert.Equal(t, 23*time.Second, time.Since(start), "a send ends the poll")
		again := receive(t, e, q, upToTen(5*time.Second, 20*time.Second))
		assert.Equal(t, 28*time.Second, time.Since(start), "the end of a visibility timeout ends the poll")

		redrive := upToTen(time.Second, 10*time.Second)
		redrive.Redrive = &queuelog.Redrive{Target: dead, MaxReceives: 2, Source: "arn"}
		var source sync.WaitGroup
		source.Go(func() { assert.Empty(t, receive(t, e, q, redrive)) })
		moved := receive(t, e, dead, upToTen(time.Minute, 20*time.Second))
		assert.Equal(t, 33*time.Second, time.Since(start), "a move to the dead-letter queue ends its poll")
		require.Len(t, moved, 1)
		assert.Equal(t, again[0].ID, moved[0].ID)
		assert.Equal(t, "arn", moved[0].DeadLetterSource)
		source.Wait()
	})
}

func TestReceive_CanceledPollTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := queuelogtest.New(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := e.Receive(ctx, standard("q"), upToTen(time.Minute, 20*time.Second))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		send(t, e, standard("q"), "one")
		assert.Len(t, receive(t, e, standard("q"), upToTen(time.Minute, 0)), 1)
	})
}

func TestReceive_CanceledDuringCommitReturnsMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _ := startOn(t, &faultyLog{})
		send(t, e, standard("q"), "one")
		ctx, cancel := context.WithTimeout(t.Context(), time.Microsecond)
		defer cancel()
		messages, err := e.Receive(ctx, standard("q"), upToTen(time.Hour, 0))
		require.NoError(t, err)
		assert.Len(t, messages, 1)
	})
}

func TestReceive_UnreadableBodyHidesOneBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		e, stop := startOn(t, log)
		send(t, e, standard("q"), "one")
		send(t, e, standard("q"), "two")
		stop()
		e, _ = startOn(t, log)
		log.unreadable.Store(true)
		opts := queuelog.ReceiveOptions{Visibility: time.Hour, Wait: 20 * time.Second}
		_, err := e.Receive(t.Context(), standard("q"), opts)
		require.ErrorIs(t, err, queuelog.ErrUnavailable)
		time.AfterFunc(2*time.Second, func() { log.unreadable.Store(false) })
		assert.Equal(t, []string{"two"}, payloads(receive(t, e, standard("q"), opts)))
	})
}

func TestSend_RefusedWhileDiskIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := queuelogtest.New(t)
		q := standard("q")
		send(t, e, q, "one")
		e.RefuseSendsWhile(func() bool { return true })
		_, err := e.Send(t.Context(), q, []queuelog.Outgoing{{}})
		require.ErrorIs(t, err, queuelog.ErrFull)
		assert.NoError(t, remove(t, e, q, receive(t, e, q, upToTen(time.Minute, 0))[0].Receipt))
	})
}

func TestSend_UnrationedQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := queuelogtest.New(t)
		charged := 0
		e.RationSends(func(_ string, bytes int) bool {
			charged += bytes
			return false
		}, standard("shared").ID)
		send(t, e, standard("shared"), "one")
		assert.Equal(t, len("one"), charged)
		_, err := e.Send(t.Context(), standard("q"), []queuelog.Outgoing{{}})
		assert.ErrorIs(t, err, queuelog.ErrFull)
		e.RefuseSendsWhile(func() bool { return true })
		_, err = e.Send(t.Context(), standard("shared"), []queuelog.Outgoing{{}})
		assert.ErrorIs(t, err, queuelog.ErrFull)
	})
}

func TestSend_RationedAccountFinishesAcceptedWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := queuelogtest.New(t)
		charges := 0
		e.RationSends(func(string, int) bool {
			charges++
			return false
		})
		e.RationDeliveries(func(string, int) bool { return false })
		for _, m := range []queuelog.Outgoing{
			{Continuation: true}, {OverQuota: true}, {Continuation: true, Delay: time.Second},
		} {
			_, err := e.Send(t.Context(), standard("q"), []queuelog.Outgoing{m})
			assert.NoError(t, err)
		}
		_, err := e.Send(t.Context(), standard("q"), []queuelog.Outgoing{{Delivery: true}})
		assert.ErrorIs(t, err, queuelog.ErrFull)
		assert.Equal(t, 2, charges, "retries are free")
	})
}

func TestReceive_MaxBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := queuelogtest.New(t)
		send(t, e, standard("q"), "first")
		send(t, e, standard("q"), "second")
		assert.Len(t, receive(t, e, standard("q"), queuelog.ReceiveOptions{Max: 10, MaxBytes: 1}), 1)
		tooLarge := []queuelog.Outgoing{{Payload: make([]byte, queuelog.MaxSendBytes+1)}}
		_, err := e.Send(t.Context(), standard("q"), tooLarge)
		assert.ErrorIs(t, err, queuelog.ErrTooLarge)
	})
}

func TestReceive_AttemptSurvivesTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		e, stop := startOn(t, log)
		q := fifo("q")
		sent := send(t, e, q, "one")
		send(t, e, q, "two")
		opts := upToTen(time.Minute, 0)
		opts.AttemptID = "attempt"
		first := receive(t, e, q, opts)
		require.Len(t, first, 2)
		stop()

		e, _ = startOn(t, log)
		assert.Empty(t, receive(t, e, q, upToTen(time.Minute, 0)))
		assert.Equal(t, first, receive(t, e, q, opts))
		require.NoError(t, remove(t, e, q, first[0].Receipt))
		assert.Empty(t, receive(t, e, q, opts), "a delete ends the attempt")
		sent.Duplicate = true
		assert.Equal(t, sent, send(t, e, q, "one"))
		advance(queuelog.DedupWindow)
		assert.False(t, send(t, e, q, "one").Duplicate)
	})
}

func TestReceipts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := queuelogtest.New(t)
		q := standard("q")
		send(t, e, q, "one")
		handle := receive(t, e, q, upToTen(time.Minute, 0))[0].Receipt
		altered := []byte(handle)
		altered[9] ^= 1
		assert.ErrorIs(t, remove(t, e, q, string(altered)), queuelog.ErrInvalidReceipt)
		assert.ErrorIs(t, remove(t, e, q, ""), queuelog.ErrInvalidReceipt)
		assert.ErrorIs(t, remove(t, e, standard("other"), handle), queuelog.ErrInvalidReceipt)

		change := func(timeout time.Duration) error {
			changes := []queuelog.VisibilityChange{{Receipt: handle, Timeout: timeout}}
			results, err := e.ChangeVisibility(t.Context(), q, changes)
			require.NoError(t, err)
			return results[0]
		}
		advance(time.Second)
		assert.ErrorIs(t, change(queuelog.MaxVisibility), queuelog.ErrVisibilityTooLong)
		assert.NoError(t, change(0))
		assert.NoError(t, change(time.Second), "a late heartbeat")
		assert.NoError(t, remove(t, e, q, handle))
		assert.NoError(t, remove(t, e, q, handle))
		assert.ErrorIs(t, change(time.Second), queuelog.ErrMessageGone)
	})
}

func TestDrop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := queuelogtest.New(t)
		other := queuelog.Queue{Account: "other", ID: "q", Retention: time.Hour}
		send(t, e, other, "kept")
		send(t, e, standard("second"), "dropped with the account")
		time.AfterFunc(time.Second, func() { assert.NoError(t, e.Drop(t.Context(), standard("q"))) })
		_, err := e.Receive(t.Context(), standard("q"), upToTen(0, 20*time.Second))
		assert.ErrorIs(t, err, queuelog.ErrQueueDeleted)
		_, err = e.Send(t.Context(), standard("q"), []queuelog.Outgoing{{}})
		assert.ErrorIs(t, err, queuelog.ErrQueueDeleted)

		require.NoError(t, e.DropAccount(t.Context(), account))
		require.Len(t, e.LocalStats(), 1)
		assert.Equal(t, "other", e.LocalStats()[0].Account)
		advance(time.Hour + 2*time.Second)
		assert.Empty(t, e.LocalStats(), "messages expire without a call")
	})
}

func TestConfigure_IgnoresOlderRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := queuelogtest.New(t)
		stale := standard("q")
		stale.Retention = time.Minute
		send(t, e, stale, "one")
		current := standard("q")
		current.Revision = 1
		require.NoError(t, e.Configure(t.Context(), current))
		advance(2 * time.Minute)
		assert.Len(t, receive(t, e, stale, upToTen(0, 0)), 1)
		current.Retention = 0
		assert.Len(t, receive(t, e, current, upToTen(0, 0)), 1, "a missing retention deletes nothing")
	})
}

func TestSend_SharesRecordsAndSealsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		e, _ := startOn(t, log)
		var senders sync.WaitGroup
		for i := range 100 {
			senders.Go(func() { send(t, e, standard("q"), fmt.Sprint("secret ", i)) })
		}
		senders.Wait()
		assert.LessOrEqual(t, log.appends.Load(), int64(3), "the takeover, the first send, and all others")
		assert.NotContains(t, string(log.Content()), "secret")
		idle := log.appends.Load()
		advance(time.Minute)
		assert.Equal(t, idle, log.appends.Load())
	})
}

func TestSend_LostResponseIsStoredOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		log.loseResponses.Store(true)
		e, _ := startOn(t, log)
		send(t, e, standard("q"), "one")
		assert.Equal(t, []string{"one"}, payloads(receive(t, e, standard("q"), upToTen(time.Minute, 0))))
	})
}

func TestSend_FullLeaderLeavesOutcomeUnknown(t *testing.T) {
	for _, q := range []queuelog.Queue{standard("q"), fifo("q")} {
		synctest.Test(t, func(t *testing.T) {
			log := &faultyLog{}
			e, _ := startOn(t, log)
			send(t, e, q, "before")
			log.leaderFull.Store(true)
			message := []queuelog.Outgoing{{Group: "g", DedupID: "after"}}
			_, err := e.Send(t.Context(), q, message)
			require.ErrorIs(t, err, queuelog.ErrUnavailable)
			require.NotErrorIs(t, err, queuelog.ErrFull)
			_, err = e.Send(t.Context(), q, message)
			assert.ErrorIs(t, err, queuelog.ErrFull, "the client's retry is not sent to the log")
		})
	}
}

func TestSend_FullStoreLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		e, _ := startOn(t, log)
		q := fifo("q")
		send(t, e, q, "before")
		log.full.Store(true)
		for range 3 {
			refused := []queuelog.Outgoing{{Payload: []byte("refused"), Group: "g", DedupID: "after"}}
			_, err := e.Send(t.Context(), q, refused)
			require.ErrorIs(t, err, queuelog.ErrFull)
			advance(time.Second)
		}
		problems, err := e.Health()[0].Find(t.Context())
		require.NoError(t, err)
		assert.Len(t, problems, 1)

		log.full.Store(false)
		advance(time.Second)
		assert.False(t, send(t, e, q, "after").Duplicate, "a refused send leaves no deduplication ID")
		assert.Equal(t, []string{"before", "after"}, payloads(receive(t, e, q, upToTen(time.Minute, 0))))
	})
}

func TestSend_RetryAfterUnknownOutcomeIsDeduplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		e, _ := startOn(t, log)
		q := fifo("q")
		log.offline.Store(true)
		for range 2 {
			_, err := e.Send(t.Context(), q, []queuelog.Outgoing{{Payload: []byte("one"), Group: "g", DedupID: "one"}})
			require.ErrorIs(t, err, queuelog.ErrUnavailable, "a duplicate is not acknowledged before its original")
		}
		problems, err := e.Health()[0].Find(t.Context())
		require.NoError(t, err)
		assert.Len(t, problems, 1)

		log.offline.Store(false)
		assert.True(t, send(t, e, q, "one").Duplicate)
		assert.Equal(t, []string{"one"}, payloads(receive(t, e, q, upToTen(time.Minute, 0))))
	})
}

func TestClean_OldMessageDoesNotPinLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		e, stop := startOn(t, log)
		old := send(t, e, fifo("old"), "old")
		log.backup.Store(true)
		big := []queuelog.Outgoing{{Payload: bytes.Repeat([]byte("x"), 1<<20)}}
		for range 8 {
			_, err := e.Send(t.Context(), standard("busy"), big)
			require.NoError(t, err)
			received := receive(t, e, standard("busy"), upToTen(0, 0))
			require.NoError(t, remove(t, e, standard("busy"), received[0].Receipt))
		}
		advance(5 * time.Second)
		assert.Greater(t, len(log.Content()), 8<<20, "a backup blocks trimming")
		log.backup.Store(false)
		advance(5 * time.Second)
		assert.Less(t, len(log.Content()), 4096)
		stop()

		e, _ = startOn(t, log)
		assert.True(t, send(t, e, fifo("old"), "old").Duplicate)
		messages := receive(t, e, fifo("old"), upToTen(0, 0))
		require.Equal(t, []string{"old"}, payloads(messages))
		assert.Equal(t, old.ID, messages[0].ID)
	})
}

// countRecords returns how many records a takeover would have to read.
func countRecords(t *testing.T, log *faultyLog) int {
	first, _, err := log.Next(t.Context(), 0)
	require.NoError(t, err)
	last, _, err := log.Last(t.Context())
	require.NoError(t, err)
	return int(last - first + 1)
}

func TestClean_KeepsTakeoverShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		e, stop := startOn(t, log)
		send(t, e, standard("unread"), "old")
		for i := range 1000 {
			send(t, e, standard("busy"), fmt.Sprint(i))
			received := receive(t, e, standard("busy"), upToTen(time.Minute, 0))
			require.NoError(t, remove(t, e, standard("busy"), received[0].Receipt))
			advance(100 * time.Millisecond)
		}
		assert.Less(t, countRecords(t, log), 700)
		stop()

		e, _ = startOn(t, log)
		assert.Equal(t, []string{"old"}, payloads(receive(t, e, standard("unread"), upToTen(0, 0))))
	})
}

func TestClean_EndsWhileSmallMessagesWait(t *testing.T) {
	for name, backlog := range map[string]struct{ messages, bytes int }{
		"too many records": {messages: 2000, bytes: 1},
		"too much garbage": {messages: 25_000, bytes: 150},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := &faultyLog{}
				e, _ := startOn(t, log)
				message := []queuelog.Outgoing{{Payload: make([]byte, backlog.bytes)}}
				for range backlog.messages {
					_, err := e.Send(t.Context(), standard("q"), message)
					require.NoError(t, err)
				}
				advance(25 * time.Second)
				assert.Less(t, countRecords(t, log), backlog.messages)
				appends := log.appends.Load()
				advance(11 * time.Second)
				assert.Equal(t, appends, log.appends.Load(), "an idle log must not be written")
			})
		})
	}
}
