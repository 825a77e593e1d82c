package rpc

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// connect returns endpoints of the nodes n1 and n2.
func connect(t *testing.T) (n1, n2 Endpoint) {
	server, _, _ := testkit.StartTestJetStream(t)
	conn, err := messaging.Connect(t.Context(), messaging.Options{InProcess: server, Name: "test"})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	log := slog.New(slog.DiscardHandler)
	return Endpoint{Conn: conn, Node: "n1", Log: log}, Endpoint{Conn: conn, Node: "n2", Log: log}
}

func serve[In, Out any](t *testing.T, m Method[In, Out], at Endpoint, handle Handler[In, Out]) {
	before := at.Conn.Raw().NumSubscriptions()
	ended := make(chan error)
	go func() { ended <- m.Serve(t.Context(), at, handle) }()
	t.Cleanup(func() { assert.ErrorIs(t, <-ended, context.Canceled) })
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		return at.Conn.Raw().NumSubscriptions() > before, "not subscribed"
	})
}

func greeting(route Route) Method[string, string] {
	return Method[string, string]{
		Subject:  "test.greet",
		Route:    route,
		From:     []Role{Agent},
		Request:  JSON[string]{},
		Response: Envelope[string]{Field: "greeting"},
	}
}

func TestMethod_FromNodeNamesTheCaller(t *testing.T) {
	n1, n2 := connect(t)
	m := greeting(FromNode)
	serve(t, m, n1, func(_ context.Context, caller, in string) (string, error) {
		if in == "" {
			return "", errors.New("no greeting")
		}
		return in + " " + caller, nil
	})

	out, err := m.Call(t.Context(), n2, "hello")
	require.NoError(t, err)
	assert.Equal(t, "hello n2", out)
	_, err = m.Call(t.Context(), n2, "")
	assert.EqualError(t, err, "no greeting")

	// The bytes on the wire are what nodes of other releases see.
	for request, want := range map[string]string{
		`"hi"`: `{"greeting":"hi n3"}`,
		`""`:   `{"error":"no greeting"}`,
		`{`:    `{"error":"unexpected end of JSON input"}`,
	} {
		response, err := n2.Conn.Raw().RequestWithContext(t.Context(), "test.greet.n3", []byte(request))
		require.NoError(t, err)
		assert.Equal(t, want, string(response.Data))
	}
}

func TestMethod_ToNodeReachesOnlyThatNode(t *testing.T) {
	n1, n2 := connect(t)
	m := greeting(ToNode)
	serve(t, m, n1, func(context.Context, string, string) (string, error) { return "from n1", nil })

	out, err := m.CallNode(t.Context(), n2, "n1", "hello")
	require.NoError(t, err)
	assert.Equal(t, "from n1", out)
	_, err = m.CallNode(t.Context(), n1, "n2", "hello")
	assert.ErrorIs(t, err, messaging.ErrNoResponders)
}

func TestMethod_AllDaemonsSkipsFailedOnes(t *testing.T) {
	n1, n2 := connect(t)
	m := greeting(AllDaemons)
	m.Response = ValueOnly[string]{Codec: Raw[string]{}}
	failed := make(chan struct{})
	serve(t, m, n1, func(context.Context, string, string) (string, error) {
		close(failed)
		return "", errors.New("broken")
	})
	serve(t, m, n2, func(context.Context, string, string) (string, error) {
		<-failed
		return "from n2", nil
	})

	out, err := m.Call(t.Context(), n1, "hello")
	require.NoError(t, err)
	assert.Equal(t, "from n2", out)
}

func TestMethod_TimeoutBoundsTheHandler(t *testing.T) {
	n1, _ := connect(t)
	m := Method[None, None]{Subject: "test.slow", Request: Empty{}, Response: ErrorText{}, Timeout: time.Millisecond}
	serve(t, m, n1, func(ctx context.Context, _ string, _ None) (None, error) {
		<-ctx.Done()
		return None{}, ctx.Err()
	})

	_, err := m.Call(t.Context(), n1, None{})
	assert.EqualError(t, err, context.DeadlineExceeded.Error())
}

func TestMethod_CallWithoutDaemon(t *testing.T) {
	n1, _ := connect(t)
	for _, route := range []Route{AnyDaemon, FromNode, AllDaemons, OwnNode} {
		_, err := greeting(route).Call(t.Context(), n1, "hello")
		assert.ErrorIs(t, err, messaging.ErrNoResponders, "route %d", route)
	}
}

// The NATS client reports an empty message with status 503 as ErrNoResponders, whoever sent it.
func TestMethod_ServeContinuesAfterNoRespondersStatus(t *testing.T) {
	for name, route := range map[string]Route{"queue subscription": AnyDaemon, "plain subscription": AllDaemons} {
		t.Run(name, func(t *testing.T) {
			n1, n2 := connect(t)
			m := greeting(route)
			var calls atomic.Int32
			serve(t, m, n1, func(_ context.Context, _, in string) (string, error) {
				calls.Add(1)
				return in, nil
			})
			status := &nats.Msg{Subject: m.Subject, Header: nats.Header{"Status": {"503"}}}
			require.NoError(t, n2.Conn.Raw().PublishMsg(status))

			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			out, err := m.Call(ctx, n2, "hello")
			require.NoError(t, err)
			assert.Equal(t, "hello", out)
			assert.EqualValues(t, 1, calls.Load())
		})
	}
}

func TestMethod_Grant(t *testing.T) {
	for route, subject := range map[Route]string{
		AnyDaemon:  "test.greet",
		AllDaemons: "test.greet",
		FromNode:   "test.greet.n1",
		OwnNode:    "test.greet.n1",
		ToNode:     "test.greet.*",
	} {
		caller := &Rights{Node: "n1", Role: Agent}
		greeting(route).Grant(caller)
		assert.Equal(t, []Link{{Own: subject}}, caller.Publish)

		other := &Rights{Node: "n1", Role: DNS}
		greeting(route).Grant(other)
		assert.Empty(t, other.Publish)
	}
}

func TestMethod_DrainHandlesWaitingCalls(t *testing.T) {
	n1, _ := connect(t)
	m := greeting(AllDaemons)
	m.Drain = true
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	before := n1.Conn.Raw().NumSubscriptions()
	var handled atomic.Int32
	ended := make(chan error)
	go func() {
		ended <- m.Serve(ctx, n1, func(ctx context.Context, _, _ string) (string, error) {
			<-ctx.Done()
			handled.Add(1)
			return "", ErrNoResponse
		})
	}()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		return n1.Conn.Raw().NumSubscriptions() > before, "not subscribed"
	})
	for range 5 {
		require.NoError(t, n1.Conn.Raw().Publish(m.Subject, []byte(`"hi"`)))
	}
	require.NoError(t, n1.Conn.Raw().Flush())
	stop()
	require.ErrorIs(t, <-ended, context.Canceled)
	assert.EqualValues(t, 5, handled.Load())
}

// loseDaemon subscribes like a daemon whose node is lost, which NATS has not noticed yet.
func loseDaemon(t *testing.T, at Endpoint, subject string) {
	testkit.Must(at.Conn.Raw().QueueSubscribeSync(subject, queueGroup))(t)
}

func TestCall_DaemonServesItself(t *testing.T) {
	for route, want := range map[Route]string{AnyDaemon: "hello ", FromNode: "hello n1"} {
		testkit.Bubble(t, func(t *testing.T) {
			n1, n2 := connect(t)
			n1.Daemon, n2.Daemon = true, true
			m := greeting(route)
			serve(t, m, n1, func(_ context.Context, caller, in string) (string, error) {
				return in + " " + caller, nil
			})
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := m.Call(ctx, n2, "hello")
			require.NoError(t, err, "a daemon that does not serve the method asks another")

			loseDaemon(t, n2, address{m.Subject, route}.subject("*"))
			for range 30 {
				assert.Equal(t, want, testkit.Must(m.Call(ctx, n1, "hello"))(t))
			}
		})
	}
}

func TestCall_ResendPassesALostDaemon(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n1, n2 := connect(t)
		m := greeting(AnyDaemon)
		m.Resend = time.Second
		lost := testkit.Must(n2.Conn.Raw().QueueSubscribeSync(m.Subject, queueGroup))(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := m.Call(ctx, n2, "hello")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		pending, _, err := lost.Pending()
		require.NoError(t, err)
		assert.Equal(t, maxSends, pending)

		began := time.Now()
		time.AfterFunc(m.Resend/2, func() {
			assert.NoError(t, lost.Unsubscribe())
			serve(t, m, n1, func(_ context.Context, _, in string) (string, error) { return in, nil })
		})
		assert.Equal(t, "hello", testkit.Must(m.Call(t.Context(), n2, "hello"))(t))
		assert.Equal(t, m.Resend, time.Since(began))
	})
}
