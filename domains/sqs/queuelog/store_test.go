package queuelog_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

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
