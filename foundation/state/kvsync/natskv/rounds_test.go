package natskv

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestARoundBeginsAfterAllWhoShareIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r rounds[int]
		began := 0
		do := func(context.Context) (int, error) {
			began++
			n := began
			time.Sleep(time.Second)
			return n, nil
		}
		got := make([]int, 6)
		var wg sync.WaitGroup
		for i := range got {
			if i == 1 || i == 4 {
				time.Sleep(600 * time.Millisecond) // while the first and the second are under way
			}
			wg.Go(func() {
				var err error
				got[i], err = askShared(t.Context(), &r, "q", do)
				assert.NoError(t, err)
			})
			synctest.Wait()
		}
		wg.Wait()
		assert.Equal(t, []int{1, 2, 2, 2, 3, 3}, got)
		assert.Empty(t, r.now)
		assert.Empty(t, r.next)

		// Who gives up takes nobody along.
		ctx, cancel := context.WithCancelCause(t.Context())
		cause := errors.New("no time")
		wg.Go(func() {
			_, err := askShared(ctx, &r, "q", do)
			assert.ErrorIs(t, err, cause)
		})
		synctest.Wait()
		cancel(cause)
		wg.Wait()
		n, err := askShared(t.Context(), &r, "q", do)
		require.NoError(t, err)
		assert.Equal(t, 5, n)
	})
}
