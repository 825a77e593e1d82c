package retry

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopped := errors.New("stopped")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Minute, stopped)
		defer cancel()
		start := time.Now()
		assert.NoError(t, Sleep(ctx, -time.Second))
		assert.NoError(t, Sleep(ctx, time.Second))
		assert.Equal(t, time.Second, time.Since(start))
		assert.Equal(t, stopped, Sleep(ctx, time.Hour))
		assert.Equal(t, time.Minute, time.Since(start))
		assert.Equal(t, stopped, Sleep(ctx, 0))
	})
}

func TestBackoff(t *testing.T) {
	b := Backoff{Min: time.Second, Max: 5 * time.Second}
	var previous time.Duration
	for n, seconds := range []time.Duration{1, 2, 4, 5, 5} {
		previous = b.Next(previous)
		assert.Equal(t, seconds*time.Second, previous)
		assert.Equal(t, seconds*time.Second, b.Delay(n))
	}
	assert.Equal(t, b.Min, b.Delay(-1))
	assert.Equal(t, b.Max, b.Delay(math.MaxInt))
	assert.Equal(t, b.Max, b.Next(math.MaxInt64))
}

func TestJitter(t *testing.T) {
	seen := map[time.Duration]bool{}
	for range 1000 {
		seen[Jitter(8)] = true
	}
	assert.Equal(t, map[time.Duration]bool{4: true, 5: true, 6: true, 7: true}, seen)
	assert.Zero(t, Jitter(0))
}
