package messaging

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// handshakeOnly completes a client's handshake and reads nothing more, like a server whose host has lost power.
func handshakeOnly(conn net.Conn) {
	_, _ = io.WriteString(conn, `INFO {"server_id":"X","max_payload":1048576,"proto":1}`+"\r\n")
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if lines.Text() == "PING" {
			_, _ = io.WriteString(conn, "PONG\r\n")
			return
		}
	}
}

func TestConnect_LeavesAServerThatStopsReading(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			defer client.Close()
			handshakeOnly(client)
		}
	}()
	conn, err := Connect(t.Context(), Options{Name: "a", URL: listener.Addr().String(), NoReconnectBuffer: true})
	require.NoError(t, err)
	defer conn.Close()

	for data := make([]byte, 1<<20); err == nil; {
		err = conn.Raw().Publish("fill", data)
	}
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the client's own timeout takes a minute")
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		return conn.Raw().Stats().Reconnects > 0, "no reconnect"
	})
}

// frozenServer completes the handshake, and then accepts data without responding.
type frozenServer struct{}

func (frozenServer) Dial(_, _ string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() {
		handshakeOnly(server)
		_, _ = io.Copy(io.Discard, server)
	}()
	return client, nil
}

func TestConnect_LeavesAFrozenServer(t *testing.T) {
	for frequent, want := range map[bool]time.Duration{false: 6 * time.Second, true: 4500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			conn := &Conn{log: slog.New(slog.DiscardHandler), closed: make(chan struct{})}
			opts := conn.natsOptions(Options{Name: "a", FrequentPings: frequent})
			opts = append(opts, nats.SetCustomDialer(frozenServer{}), nats.NoReconnect())
			nc, err := nats.Connect("127.0.0.1:1", opts...)
			require.NoError(t, err)
			frozen := time.Now()

			<-conn.closed
			assert.ErrorIs(t, nc.LastError(), nats.ErrStaleConnection)
			assert.Equal(t, want, time.Since(frozen), "frequent pings: %v", frequent)
		})
	}
}

func TestStallConn_SlowWriteContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const chunks = 100
		client, server := net.Pipe()
		go func() {
			for range chunks {
				time.Sleep(writeStall - time.Second)
				_, _ = io.CopyN(io.Discard, server, writeChunk)
			}
		}()
		written, err := stallConn{client}.Write(make([]byte, (chunks+1)*writeChunk))
		assert.Equal(t, chunks*writeChunk, written)
		assert.ErrorContains(t, err, "accepted no data for 4s")
	})
}
