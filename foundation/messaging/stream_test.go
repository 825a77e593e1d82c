package messaging

import (
	"context"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/nettest"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// streamPair connects two ends by a link that drops all messages while cut is set.
func streamPair(cut *atomic.Bool) (a, b *Stream) {
	var ends [2]*Stream
	queues := [2]chan []byte{make(chan []byte, 1<<16), make(chan []byte, 1<<16)}
	for i := range ends {
		ends[i] = newStream("test", func(data []byte) error {
			if !cut.Load() {
				queues[1-i] <- data
			}
			return nil
		}, func() { close(queues[1-i]) })
		go func() {
			for data := range queues[i] {
				ends[i].update(func() { ends[i].receive(decodeSegment(data)) })
			}
		}()
	}
	return ends[0], ends[1]
}

func TestStreamIsANetConn(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		a, b := streamPair(new(atomic.Bool))
		return a, b, func() { _, _ = a.Close(), b.Close() }, nil
	})
}

func TestStreamWaitsForASlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := streamPair(new(atomic.Bool))
		require.NoError(t, a.SetWriteDeadline(time.Now().Add(time.Hour)))
		n, err := a.Write(make([]byte, 10*streamWindow))
		assert.ErrorIs(t, err, os.ErrDeadlineExceeded)
		assert.Equal(t, streamWindow, n)
		require.NoError(t, a.Close())
		got, err := io.ReadAll(b)
		require.NoError(t, err)
		assert.Equal(t, n, len(got))
	})
}

func TestStreamBreaksRatherThanSkipsBytes(t *testing.T) {
	for why, forGood := range map[string]bool{"lost": false, "not responding": true} {
		synctest.Test(t, func(t *testing.T) {
			var cut atomic.Bool
			a, b := streamPair(&cut)
			_, _ = a.Write([]byte("one"))
			cut.Store(true)
			_, _ = a.Write([]byte("two"))
			cut.Store(forGood)
			require.NoError(t, a.Close())
			got, err := io.ReadAll(b)
			assert.Equal(t, "one", string(got))
			assert.ErrorIs(t, err, ErrStreamBroken)
			assert.ErrorContains(t, err, why)
		})
	}
}

func TestStreamListenerHasALimitAndBreaksStreamsWhenItStops(t *testing.T) {
	srv, _, _ := testkit.StartTestJetStream(t)
	conn := connect(t, srv, "n1/agent")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	stopped := make(chan error, 1)
	go func() { stopped <- conn.ServeStreams(ctx, "echo.*", 1, func(s *Stream) { _, _ = io.Copy(s, s) }) }()
	first, err := conn.OpenStream(deadline(t), "echo.in")
	require.NoError(t, err)
	second, err := conn.OpenStream(deadline(t), "echo.other")
	if err == nil {
		_, err = io.ReadAll(second)
	}
	assert.ErrorContains(t, err, "limit of 1")

	go func() { _, _ = first.Write(make([]byte, 4*streamWindow)) }()
	_, err = io.CopyN(io.Discard, first, 4*streamWindow)
	require.NoError(t, err)
	stop()
	assert.ErrorIs(t, <-stopped, context.Canceled)
	_, err = io.ReadAll(first)
	assert.ErrorIs(t, err, ErrStreamBroken)
}
