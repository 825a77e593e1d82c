package invoke

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestInvoke_PrefersOwnNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		r := startRig(t, 3, respondWithNode)
		out, err := r.invokeFrom("n1", newTarget(nil))
		require.NoError(t, err)
		assert.Equal(t, "n1", string(out.Payload))
		messages, _, err := r.bucket.Size(t.Context())
		require.NoError(t, err)
		assert.Zero(t, messages, "a function without a reservation stores nothing")

		r.drained["n1"].Store(true)
		r.drained["n2"].Store(true)
		out, err = r.invokeFrom("n1", newTarget(nil))
		require.NoError(t, err)
		assert.Equal(t, "n3", string(out.Payload))

		r.drained["n3"].Store(true)
		_, err = r.invokeFrom("n1", newTarget(nil))
		assert.ErrorContains(t, err, "No node of this cloud can run functions")
	})
}

func TestInvoke_NoCapacity(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var allFull atomic.Bool
		r := startRig(t, 2, func(ctx context.Context, node string, in *lambdaapi.Invocation) (*lambdaapi.Result, error) {
			if node == "n1" || allFull.Load() {
				return nil, lambdaapi.ErrNoCapacity
			}
			return respondWithNode(ctx, node, in)
		})
		for _, reserved := range []*int{nil, new(1)} {
			out, err := r.invokeFrom("n1", newTarget(reserved))
			require.NoError(t, err)
			assert.Equal(t, "n2", string(out.Payload))
		}

		allFull.Store(true)
		_, err := r.gateway.Invoker().Invoke(t.Context(), lambdaapi.Request{Target: newTarget(nil)})
		requireThrottle(t, err, api.ThrottleReasonConcurrentInvocationLimitExceeded)
		problems, err := r.daemon.findProblems(t.Context())
		require.NoError(t, err)
		require.Len(t, problems, 1)
		assert.Contains(t, problems[0].Remedy, "lambda.memory_mib")
	})
}

func TestInvoke_ThroughRelayAndAgent(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		r := startRig(t, 2, func(_ context.Context, _ string, in *lambdaapi.Invocation) (*lambdaapi.Result, error) {
			switch {
			case in.Ref.Revision != "r2":
				return nil, lambdaapi.ErrStale
			case len(in.Payload) == 0:
				return nil, aws.Errorf("KMSDisabledException", "disabled")
			case in.Stream == nil:
				return &lambdaapi.Result{Payload: in.Payload, LogTail: []byte(in.RequestID)}, nil
			}
			_, err := in.Stream("text/plain").Write(in.Payload)
			return &lambdaapi.Result{}, err
		})
		r.drained["n1"].Store(true)
		payload := bytes.Repeat([]byte("0123456789abcdef"), maxPayload/16)
		request := lambdaapi.Request{Target: newTarget(nil), RequestID: "id", Payload: payload}

		result, err := r.gateway.Invoker().Invoke(t.Context(), request)
		require.NoError(t, err)
		assert.True(t, bytes.Equal(payload, result.Payload))
		assert.Equal(t, "id", string(result.LogTail))

		var streamed bytes.Buffer
		request.Stream = func(contentType string) io.Writer {
			assert.Equal(t, "text/plain", contentType)
			return &streamed
		}
		_, err = r.gateway.Invoker().Invoke(t.Context(), request)
		require.NoError(t, err)
		assert.True(t, bytes.Equal(payload, streamed.Bytes()))

		request.Payload = nil
		_, err = r.gateway.Invoker().Invoke(t.Context(), request)
		assert.Equal(t, aws.Errorf("KMSDisabledException", "disabled"), err)
	})
}

func TestInvoke_CallerLeaves(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ctx, leave := context.WithCancel(t.Context())
		left := make(chan struct{})
		survived := make(chan error)
		r := startRig(t, 1, func(ctx context.Context, _ string, in *lambdaapi.Invocation) (*lambdaapi.Result, error) {
			leave()
			<-left
			if _, err := in.Stream("text/plain").Write([]byte("unread")); err != nil {
				survived <- err
			}
			survived <- ctx.Err()
			return &lambdaapi.Result{}, nil
		})
		request := lambdaapi.Request{Target: newTarget(nil), Stream: func(string) io.Writer { return io.Discard }}
		_, err := r.daemon.Invoker().Invoke(ctx, request)
		require.ErrorIs(t, err, context.Canceled)
		close(left)
		assert.NoError(t, <-survived)
	})
}

func TestInvoke_NodeStopsMidway(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		g := newGate()
		r := startRig(t, 3, g.handle)
		r.drained["n1"].Store(true)
		failed := make(chan error)
		go func() {
			_, err := r.invokeFrom("n2", newTarget(nil))
			failed <- err
		}()
		r.stop[<-g.started]()
		assert.ErrorContains(t, <-failed, "may have received the event")
		assert.Empty(t, g.started, "the invocation must not run again")
	})
}

func TestNewRequest_Validation(t *testing.T) {
	const oversized = "RequestEntityTooLarge"
	ctx := context.WithValue(t.Context(), targetKey{}, newTarget(nil))
	text := func(size int) []byte { return []byte(`"` + string(bytes.Repeat([]byte("x"), size-2)) + `"`) }
	event := new(api.InvocationTypeEvent)
	for name, c := range map[string]struct {
		in   api.InvocationRequest
		code string
	}{
		"no payload":       {},
		"largest payload":  {in: api.InvocationRequest{Payload: text(maxPayload)}},
		"largest event":    {in: api.InvocationRequest{Payload: text(maxEventPayload), InvocationType: event}},
		"large payload":    {api.InvocationRequest{Payload: text(maxPayload + 1)}, oversized},
		"large event":      {api.InvocationRequest{Payload: text(1<<20 + 1), InvocationType: event}, oversized},
		"not JSON":         {api.InvocationRequest{Payload: []byte("{")}, "InvalidRequestContent"},
		"context not JSON": {api.InvocationRequest{ClientContext: new("eA==")}, "InvalidRequestContent"},
		"tenant":           {api.InvocationRequest{TenantId: new("t")}, "InvalidParameterValue"},
	} {
		request, err := new(Service).newRequest(ctx, &aws.Call{}, &c.in)
		if c.code != "" {
			assert.ErrorContains(t, err, c.code+"Exception", name)
		} else if assert.NoError(t, err, name) {
			assert.NotEmpty(t, request.Payload, name)
		}
	}
}

func TestNewRequest_EarlierResponses(t *testing.T) {
	ctx := context.WithValue(t.Context(), targetKey{}, newTarget(nil))
	var s Service
	s.host.Compat = compat.NewGate(compat.From(compat.Release8aa7bf09))
	_, err := s.newRequest(ctx, &aws.Call{}, &api.InvocationRequest{Payload: make([]byte, maxPayload+1)})
	assert.ErrorContains(t, err, api.CodeRequestTooLargeException)
}

func TestInvoke_EarlyResponseKeepsItsSlot(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		extensionsDone := make(chan struct{})
		r := startRig(t, 2, func(_ context.Context, _ string, in *lambdaapi.Invocation) (*lambdaapi.Result, error) {
			result := &lambdaapi.Result{Payload: []byte("early")}
			in.Respond(new(*result))
			<-extensionsDone
			return result, nil
		})
		r.drained["n1"].Store(true) // so that the response crosses two streams
		request := lambdaapi.Request{Target: newTarget(new(1)), RespondEarly: true}
		result, err := r.gateway.Invoker().Invoke(t.Context(), request)
		require.NoError(t, err)
		assert.Equal(t, "early", string(result.Payload))
		_, err = r.gateway.Invoker().Invoke(t.Context(), request)
		requireThrottle(t, err, api.ThrottleReasonReservedFunctionConcurrentInvocationLimitExceeded)

		close(extensionsDone)
		synctest.Wait()
		request.RespondEarly = false
		result, err = r.gateway.Invoker().Invoke(t.Context(), request)
		require.NoError(t, err)
		assert.Equal(t, "early", string(result.Payload))
	})
}
