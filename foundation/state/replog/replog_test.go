package replog_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/replog"
)

// scriptedLog is an empty log whose appends return the given errors in turn, and then the last one.
type scriptedLog struct {
	errs     []error
	requests int
}

func (l *scriptedLog) Append(context.Context, uint64, []byte) error {
	l.requests++
	return l.errs[min(l.requests, len(l.errs))-1]
}

func (l *scriptedLog) Next(ctx context.Context, _ uint64) (uint64, []byte, error) { return l.Last(ctx) }

func (l *scriptedLog) Last(context.Context) (uint64, []byte, error) {
	l.requests++
	return 0, nil, nil
}

func TestCommit_SuccessIsOneRequest(t *testing.T) {
	log := &scriptedLog{errs: []error{nil}}
	require.NoError(t, replog.Commit(t.Context(), log, 0, []byte("record"), time.Minute))
	assert.Equal(t, 1, log.requests)
}

func TestCommit_DoesNotWaitForSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		log := &scriptedLog{errs: []error{errDisconnected, replog.ErrFull}}
		err := replog.Commit(ctx, log, 0, []byte("record"), requestTimeout)
		assert.ErrorIs(t, err, replog.ErrUnknownOutcome)
		assert.NoError(t, ctx.Err())
	})
}

func TestCommit_FullLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		commit := func(errs ...error) error {
			return replog.Commit(t.Context(), &scriptedLog{errs: errs}, 0, []byte("record"), requestTimeout)
		}
		assert.NoError(t, commit(replog.ErrLeaderFull, errDisconnected, nil), "the successor has room")
		assert.ErrorIs(t, commit(replog.ErrLeaderFull), replog.ErrFull, "all servers are full")
		err := commit(replog.ErrLeaderFull, errDisconnected, replog.ErrLeaderFull)
		assert.ErrorIs(t, err, replog.ErrUnknownOutcome)
		assert.ErrorIs(t, err, replog.ErrRetryRefused)
		assert.NotErrorIs(t, err, replog.ErrFull)
	})
}

func TestCommit_RestoredLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		log := &client{server: &server{history: []string{"one", "two"}}}
		err := replog.Commit(ctx, log, 3, []byte("four"), requestTimeout)
		assert.ErrorIs(t, err, replog.ErrRegressed)
		assert.ErrorIs(t, err, replog.ErrUnknownOutcome)
	})
}

func TestCommit_WaitsForSlowCompetitor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{history: []string{"one"}, syncing: true}
		time.AfterFunc(10*time.Second, func() { s.store([]byte("theirs")) })
		err := replog.Commit(t.Context(), &client{server: s}, 1, []byte("ours"), requestTimeout)
		assert.ErrorIs(t, err, replog.ErrLostRace)
	})
}

func TestReplay_ReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const records, readAhead = 1600, 16
		var requests atomic.Int64
		next := func(_ context.Context, after uint64) (uint64, []byte, error) {
			requests.Add(1)
			time.Sleep(time.Second)
			if after >= records {
				return 0, nil, nil
			}
			return after + 1, nil, nil
		}
		for range replog.Replay(t.Context(), next, records, readAhead) {
			t.Error("the reader is up to date")
		}
		assert.EqualValues(t, 1, requests.Swap(0))

		for _, err := range replog.Replay(t.Context(), next, records-6, readAhead) {
			require.NoError(t, err)
		}
		assert.EqualValues(t, 7, requests.Swap(0))

		began := time.Now()
		for _, err := range replog.Replay(t.Context(), next, 0, readAhead) {
			require.NoError(t, err)
		}
		assert.InDelta(t, records/readAhead, time.Since(began).Seconds(), 5, "round trips")
		assert.LessOrEqual(t, requests.Load(), int64(records+readAhead))
	})
}
