package kvstore_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/replog"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const logStream = "spinifex-log-test-x"

func openLog(t *testing.T, logs *kvstore.Logs, writer string) *kvstore.Log {
	log, err := logs.Open(t.Context(), "x", writer)
	require.NoError(t, err)
	t.Cleanup(log.Close)
	return log
}

func TestALogIsNotTrimmedDuringASnapshot(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	ctx, logs := t.Context(), kvstore.NewLogs(js, size(t, 1), "test", 1<<20)
	require.NoError(t, logs.Create(ctx, "x"))
	a, b := openLog(t, logs, "a"), openLog(t, logs, "b")
	require.NoError(t, a.Append(ctx, 0, []byte("one")))
	<-b.News()
	assert.ErrorIs(t, b.Append(ctx, 0, []byte("late")), kvstore.ErrConflict)
	require.NoError(t, b.Append(ctx, 1, []byte("two")))
	require.NoError(t, logs.Create(ctx, "x"))
	require.NoError(t, a.Trim(ctx, 0))
	assert.ErrorContains(t, a.Trim(ctx, 3), "ends at 2")

	_, content, err := kvstore.SnapshotStream(ctx, js, logStream)
	require.NoError(t, err)
	assert.ErrorIs(t, a.Trim(ctx, 2), kvstore.ErrConflict)
	for _, err := range content {
		require.NoError(t, err)
	}
	require.NoError(t, a.Trim(ctx, 2))
	_, first, err := a.Next(ctx, 0)
	require.NoError(t, err)
	assert.Equal(t, "two", string(first))

	stream, err := js.Stream(ctx, logStream)
	require.NoError(t, err)
	require.NoError(t, stream.Purge(ctx))
	assert.ErrorIs(t, openLog(t, logs, "c").Append(ctx, 0, []byte("afresh")), kvstore.ErrConflict)

	ids, err := logs.List(ctx)
	require.NoError(t, err)
	assert.Equal(t, []string{"x"}, ids)
	require.NoError(t, logs.Delete(ctx, "x"))
	_, err = logs.Open(ctx, "x", "a")
	assert.ErrorContains(t, err, "not found")
}

func TestLog_AppendBehindALostEnd(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	ctx, logs := t.Context(), kvstore.NewLogs(js, size(t, 1), "test", 1<<20)
	// Logs.Create would forbid the deletion that stands for the loss.
	config := jetstream.StreamConfig{Name: logStream, Subjects: []string{"spinifex.log." + logStream + ".records"}}
	stream := testkit.Must(js.CreateStream(ctx, config))(t)
	log := openLog(t, logs, "a")
	require.NoError(t, log.Append(ctx, 0, []byte("one")))
	require.NoError(t, log.Append(ctx, 1, []byte("lost")))
	assert.False(t, testkit.Must(log.HasLostEnd(ctx))(t))
	require.NoError(t, stream.DeleteMsg(ctx, 2))
	assert.True(t, testkit.Must(log.HasLostEnd(ctx))(t))

	err := replog.Commit(ctx, log, 1, []byte("three"), time.Minute)
	assert.ErrorIs(t, err, replog.ErrUnknownOutcome, "the writer must not apply it as record 2")
	assert.ErrorIs(t, err, replog.ErrTrimmed)
	last, _, err := log.Last(ctx)
	require.NoError(t, err)
	assert.EqualValues(t, 3, last, "it is stored once")
	assert.False(t, testkit.Must(log.HasLostEnd(ctx))(t), "the gap is no longer at the end")
}

func TestALogGetsReplicasAndOutlivesItsLeader(t *testing.T) {
	c := testkit.StartTestCluster(t, 3)
	_, js := c.Connect(t, 0)
	until := func(try func(context.Context) (bool, any)) {
		t.Helper()
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			done, state := try(ctx)
			return done, fmt.Sprint(state)
		})
	}
	extend := func(log *kvstore.Log, after uint64) {
		until(func(ctx context.Context) (bool, any) {
			err := log.Append(ctx, after, []byte("record"))
			last, _, _ := log.Last(ctx)
			return last == after+1, err
		})
	}
	logs := kvstore.NewLogs(js, size(t, 1), "test", 1<<20)
	until(func(ctx context.Context) (bool, any) { err := logs.Create(ctx, "x"); return err == nil, err })
	extend(openLog(t, logs, "a"), 0)
	leader := -1
	until(func(ctx context.Context) (bool, any) {
		_, err := kvstore.RaiseReplicas(ctx, js, size(t, 3))
		reports, _ := kvstore.Audit(ctx, js, size(t, 3))
		leader = c.StreamLeader(logStream)
		return err == nil && leader >= 0 && len(reports) == 1 && reports[0].ReplicasOnline == 3 && reports[0].Drift == nil, reports
	})
	_, js = c.Connect(t, (leader+1)%3)
	log := openLog(t, kvstore.NewLogs(js, size(t, 3), "test", 1<<20), "b")
	extend(log, 1)
	c.Restart(leader)
	extend(log, 2)
	for want, after := range map[error]uint64{kvstore.ErrConflict: 1, kvstore.ErrFull: 3} {
		until(func(ctx context.Context) (bool, any) {
			err := log.Append(ctx, after, make([]byte, 1<<20-200))
			return errors.Is(err, want), err
		})
	}
	extend(log, 3)
}
