package cluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestConfirmed_WithoutTheFirstNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		incomplete, unconfirmed := errors.New("incomplete"), errors.New("unconfirmed")
		var copyErr error
		check := confirmed(
			func(context.Context) error { return copyErr },
			func(context.Context) error { return unconfirmed },
		)
		require.ErrorIs(t, check(t.Context()), unconfirmed)

		time.Sleep(confirmWait)
		copyErr = incomplete // the first node has started over
		require.ErrorIs(t, check(t.Context()), incomplete)
		copyErr = nil
		require.ErrorIs(t, check(t.Context()), unconfirmed, "the wait starts again")

		time.Sleep(confirmWait)
		require.NoError(t, check(t.Context()))
	})
}
