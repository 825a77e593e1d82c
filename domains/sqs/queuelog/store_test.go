package queuelog_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/domains/sqs/queuelog/queuelogtest"
)

func TestOwner_ReloadsLogThatLostRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		e, _ := startOn(t, log)
		q := fifo("q")
		send(t, e, q, "not in the backup")
		synctest.Wait()
		log.Log = queuelogtest.Log{}
		send(t, e, q, "after the restore")
		assert.Equal(t, []string{"after the restore"}, payloads(receive(t, e, q, upToTen(time.Minute, 0))))
	})
}

func TestOwner_AcceptsATakeoverBehindALostEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		e, stop := startOn(t, log)
		q := fifo("q")
		send(t, e, q, "one")
		stop()
		_, stop = startOn(t, log)
		stop()
		last, takeover, err := log.Last(t.Context())
		require.NoError(t, err)
		require.NoError(t, log.Log.Append(t.Context(), last, takeover))
		log.dropped.Store(last)

		e, _ = startOn(t, log)
		assert.Equal(t, []string{"one"}, payloads(receive(t, e, q, upToTen(time.Minute, 0))))
	})
}

func TestOwner_SkipsOnlyASalvagedRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{}
		e, stop := startOn(t, log)
		q := fifo("q")
		send(t, e, q, "one")
		send(t, e, q, "two")
		second, _, err := log.Last(t.Context())
		require.NoError(t, err)
		send(t, e, q, "three")
		stop()

		log.missing.Store(second)
		e, _ = startOn(t, log)
		_, err = e.Receive(t.Context(), q, upToTen(time.Minute, 0))
		require.ErrorIs(t, err, queuelog.ErrUnavailable, "another replica may still have the record")

		log.dropped.Store(second)
		send(t, e, q, "four")
		advance(5 * time.Second)
		first, _, err := log.Log.Next(t.Context(), 0)
		require.NoError(t, err)
		assert.Greater(t, first, second, "the placeholder is trimmed")
		assert.Equal(t, []string{"one", "three", "four"}, payloads(receive(t, e, q, upToTen(time.Minute, 0))))
	})
}
