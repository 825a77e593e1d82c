package kvstore_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/foundation/state/replog"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// rejectedByDeposedLeader lets a subscriber respond as a deposed leader does when a partition heals: it rejects
// conditional writes at once, and never commits the others.
func rejectedByDeposedLeader(t *testing.T, c *testkit.Cluster) {
	const name = "deposed"
	conn, js := c.Connect(t, 0)
	// A new handle has not seen all replicas follow the leader, as after an election.
	open := func() *kvstore.Bucket { return kvstore.Open(js, name, kvstore.WithSize(size(t, 3))) }
	for code, description := range map[int]string{
		10023: "insufficient resources",
		10071: "wrong last sequence: 1",
		10164: "wrong last sequence",
		10176: "atomic publish batch is incomplete",
	} {
		first, err := open().Put(t.Context(), "key", []byte("first"))
		require.NoError(t, err)
		deposed, err := conn.Subscribe("$KV."+name+".>", func(m *nats.Msg) {
			if m.Header.Get(jetstream.ExpectedLastSubjSeqHeader) != "" {
				_ = m.Respond(fmt.Appendf(nil, `{"error":{"err_code":%d,"description":%q}}`, code, description))
			}
		})
		require.NoError(t, err)

		second, err := open().Update(t.Context(), "key", []byte("second"), first)
		require.NoError(t, err, description)
		third, err := open().Batch(t.Context(), []kvstore.Write{
			{Key: "other", Value: []byte("third")},
			{Key: "key", Value: []byte("third"), Expect: &second},
		})
		require.NoError(t, err, description)
		require.Equal(t, first+3, third, "each write is stored once, and no barrier")
		_, err = open().Update(t.Context(), "key", []byte("outdated"), first)
		require.Error(t, err, description)

		_, err = open().Update(t.Context(), fmt.Sprint("new", code), nil, 0)
		require.NoError(t, err, "only the deposed leader still has the key's delete marker")

		require.NoError(t, deposed.Unsubscribe())
		entry, err := open().Get(t.Context(), "key")
		require.NoError(t, err)
		require.Equal(t, "third", string(entry.Value))
		require.Equal(t, third, entry.Rev)
	}

	// The other way round, the deposed leader has accepted the write, so it rejects the barrier with the same ID.
	deposed, err := conn.Subscribe(kvstore.BarrierSubject(name), func(m *nats.Msg) {
		_ = m.Respond([]byte(`{"error":{"err_code":10158}}`))
	})
	require.NoError(t, err)
	require.NoError(t, deposed.AutoUnsubscribe(1))
	_, err = open().Update(t.Context(), "key", nil, 1<<62)
	require.ErrorIs(t, err, kvstore.ErrConflict)

	// A leader that is elected between the write and the barrier may not know the write's ID.
	election, err := conn.Subscribe("$KV."+name+".key", func(*nats.Msg) {
		_ = conn.Publish(natskv.ElectionSubject(natskv.StreamName(name)), nil)
	})
	require.NoError(t, err)
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		_, err := open().Update(t.Context(), "key", nil, 1<<62)
		return errors.Is(err, kvsync.ErrUnknownOutcome), fmt.Sprint(err)
	})
	require.NoError(t, election.Unsubscribe())

	bucket := open()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		before, err := bucket.Barrier(t.Context())
		require.NoError(t, err)
		_, err = bucket.Update(t.Context(), "key", nil, before)
		require.ErrorIs(t, err, kvstore.ErrConflict)
		after, err := bucket.Sequence(t.Context())
		return err == nil && after == before, "the rejection of an undisputed leader still costs a write"
	})
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		ctx, rejections := natskv.TrackRejections(t.Context())
		_, err := bucket.Update(ctx, "key", nil, 1<<62)
		require.ErrorIs(t, err, kvstore.ErrConflict)
		before := testkit.Must(bucket.Sequence(ctx))(t)
		require.NoError(t, rejections.Confirm(ctx), "the rejection was true")
		return testkit.Must(bucket.Sequence(ctx))(t) == before+1, "no barrier has confirmed the rejection"
	})
}

// fullLeader rejects every message, and leaves other requests to the real leader.
type fullLeader struct {
	jetstream.JetStream
	rejection error
}

func (l fullLeader) Publish(context.Context, string, []byte, ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	return nil, l.rejection
}

// appendRejectedByFullLeader lets a subscriber respond to every append as a deposed leader without room does.
func appendRejectedByFullLeader(t *testing.T, c *testkit.Cluster) {
	const limit = 64 << 10
	conn, js := c.Connect(t, 0)
	logs := kvstore.NewLogs(js, size(t, 3), "deposed", limit)
	require.NoError(t, logs.Create(t.Context(), "x"))
	log := openLog(t, logs, "a")
	require.NoError(t, replog.Commit(t.Context(), log, 0, make([]byte, limit/2), time.Second))
	last := uint64(1)
	for code, description := range map[int]string{
		10002: "resource limits exceeded for account",
		10023: "insufficient resources",
		10077: "maximum bytes exceeded",
	} {
		deposed, err := conn.Subscribe("spinifex.log.*.records", func(m *nats.Msg) {
			_ = m.Respond(fmt.Appendf(nil, `{"error":{"err_code":%d,"description":%q}}`, code, description))
		})
		require.NoError(t, err)
		require.NoError(t, replog.Commit(t.Context(), log, last, []byte(description), 2*time.Second), description)
		require.NoError(t, deposed.Unsubscribe())
		last++

		rejection := &jetstream.APIError{ErrorCode: jetstream.ErrorCode(code), Description: description}
		full := openLog(t, kvstore.NewLogs(fullLeader{js, rejection}, size(t, 3), "deposed", limit), "b")
		require.ErrorIs(t, full.Append(t.Context(), last-1, nil), kvstore.ErrConflict, "the successor has a record")
		require.ErrorIs(t, full.Append(t.Context(), last, nil), replog.ErrLeaderFull, description)
	}
	err := log.Append(t.Context(), last, make([]byte, limit/2))
	require.ErrorIs(t, err, kvstore.ErrFull)
	require.NotErrorIs(t, err, replog.ErrLeaderFull, "a log that is really full fails without waiting")
	require.NoError(t, logs.Delete(t.Context(), "x"))
}
