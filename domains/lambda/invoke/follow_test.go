package invoke

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestDirectory_SilentWithoutFunctions(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		r := startRig(t, 2, respondWithNode)
		r.drained["n1"].Store(true)
		var messages atomic.Int64
		_, err := r.daemon.host.RPC.Conn.Raw().Subscribe("spinifex.lambda.>", func(*nats.Msg) { messages.Add(1) })
		require.NoError(t, err)
		for range 2 {
			r.functions.set(false)
			<-time.After(time.Minute)
			messages.Store(0)
			<-time.After(time.Minute)
			assert.Zero(t, messages.Load())
			assert.Empty(t, r.daemon.router.nodes.members())

			r.functions.set(true)
			created := time.Now()
			result, err := r.daemon.Invoker().Invoke(t.Context(), lambdaapi.Request{Target: newTarget(nil)})
			require.NoError(t, err)
			assert.Equal(t, "n2", string(result.Payload))
			assert.Less(t, time.Since(created), reportInterval)
		}
	})
}

// A function can be deleted before the directory has heard of it. Its invocation must not wait forever.
func TestDirectory_InvocationWithoutFunctions(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		r := startRig(t, 1, respondWithNode)
		r.drained["n1"].Store(true)
		r.functions.set(false)
		<-time.After(time.Minute)
		_, err := r.invokeFrom("n1", newTarget(nil))
		assert.ErrorContains(t, err, "No node of this cloud can run functions")
	})
}
