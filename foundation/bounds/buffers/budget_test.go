package buffers

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestTake_HalfReadBodiesAllFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 10
		b := New(48, 24)
		var readers sync.WaitGroup
		for n := range 60 {
			account := strconv.Itoa(n % 3)
			readers.Go(func() {
				for read := 1; read <= size; read++ {
					assert.True(t, b.Take(t.Context(), account, 1, size-read))
					<-time.After(time.Millisecond)
				}
				b.Release(account, size)
			})
		}
		readers.Wait()
		assert.Empty(t, b.accounts)
	})
}

func TestTake_Limits(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	b := New(4, 2)
	assert.True(t, b.Take(ended, "a", 2, 0))
	assert.False(t, b.Take(ended, "a", 1, 0))
	assert.True(t, b.Take(ended, "b", 2, 0))
	assert.False(t, b.Take(ended, "c", 1, 0))
}
