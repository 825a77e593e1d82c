package controller_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestHome_FencesCallsAndRetires(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		callee := kvstore.Open(js, "spinifex-paint")
		var lateWrite func() error
		first := newNode(js, "a")
		first.options.Home = first.toys
		first.do = func(ctx context.Context, _ *kvstore.Fence) (time.Duration, error) {
			lateWrite = func() error {
				_, err := callee.Put(context.WithoutCancel(ctx), "colour", []byte("red"))
				return err
			}
			return 0, lateWrite()
		}
		stopFirst := first.run(t)
		pass(time.Second)
		stopFirst()
		require.NoError(t, lateWrite(), "work may outlive its term until there is a successor")

		second := newNode(js, "b")
		second.options.Home = second.toys
		ctx, retire := context.WithCancelCause(t.Context())
		done := make(chan error)
		go func() { done <- controller.Run(ctx, second.options, second.begin) }()
		pass(time.Minute)
		assert.ErrorIs(t, lateWrite(), kvstore.ErrFenced)
		_, err := callee.Get(t.Context(), "_fence."+lease)
		assert.NoError(t, err)

		retire(controller.ErrRetired)
		assert.ErrorIs(t, <-done, controller.ErrRetired)
		_, err = callee.Get(t.Context(), "_fence."+lease)
		assert.ErrorIs(t, err, kvstore.ErrNotFound)
	})
}
