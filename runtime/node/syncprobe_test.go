package node

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestSyncProbe_ReportsSustainedLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var probe syncProbe
		write := func(durations ...time.Duration) time.Duration {
			for _, d := range durations {
				probe.measure(func() error {
					<-time.After(d)
					return nil
				})
			}
			return probe.latency()
		}
		assert.Zero(t, write(time.Second), "too few samples")
		assert.Equal(t, time.Millisecond, write(time.Millisecond, time.Second, time.Second))
		assert.Equal(t, time.Second, write(2*time.Second))

		probe.measure(func() error {
			<-time.After(time.Minute)
			assert.Equal(t, time.Minute, probe.latency(), "a write that hangs")
			return syscall.EIO
		})
		assert.Zero(t, probe.latency())
	})
}
