package selftest

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

func TestRetryUnavailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unavailable := fmt.Errorf("open the bucket: %w", kvsync.ErrUnavailable)
		rejected := errors.New("rejected")
		results := []error{unavailable, unavailable, rejected, nil}
		err := retryUnavailable(t.Context(), func() error {
			next := results[0]
			results = results[1:]
			return next
		})
		assert.Equal(t, rejected, err)

		ctx, cancel := withTimeout(t.Context(), time.Minute)
		defer cancel()
		err = retryUnavailable(ctx, func() error { return unavailable })
		assert.ErrorIs(t, err, errTimeout)
		assert.ErrorContains(t, err, "open the bucket")
	})
}
