package autoscaling

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestFutureStarts_KeepCountingUntilTheStartHasPassed(t *testing.T) {
	var f futureStarts
	seen := time.Unix(1e9, 0)
	start := seen.Add(72 * time.Hour)
	for _, later := range []time.Duration{0, time.Minute, 48 * time.Hour, 72*time.Hour - time.Second, 73 * time.Hour} {
		assert.Equal(t, later, f.elapsed(start, seen.Add(later)))
	}
	assert.Equal(t, 48*time.Hour, f.elapsed(start, start.Add(48*time.Hour)))
	assert.Empty(t, f.firstSeen)
}
