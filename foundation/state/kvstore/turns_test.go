package kvstore

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyTheSameKeyWaitsForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := NewTurns()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var held []func()
		for i := range 1000 {
			release, err := turns.Take(ctx, strconv.Itoa(i))
			require.NoError(t, err)
			held = append(held, release)
		}
		_, err := turns.Take(ctx, "7")
		require.ErrorIs(t, err, context.DeadlineExceeded)

		next := make(chan func(), 1)
		go func() {
			release, _ := turns.Take(t.Context(), "7")
			next <- release
		}()
		synctest.Wait()
		require.Empty(t, next)
		for _, release := range held {
			release()
		}
		(<-next)()
		assert.Empty(t, turns.queues)
	})
}
