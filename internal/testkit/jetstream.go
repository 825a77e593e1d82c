package testkit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats-server/v2/server/ats"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

// startTimeout bounds the start of one server.
const startTimeout = 20 * time.Second

// Main runs the tests of a package that starts servers. It ends the process.
func Main(m *testing.M) {
	suite.Require(false)
	// Holding a reference of our own keeps the server library's clock goroutine outside of every
	// bubble: one started inside would be missed at the bubble's end.
	ats.Register()
	code := m.Run()
	ats.Unregister()
	os.Exit(code)
}

// StartTestJetStream starts a server with JetStream in a directory of the test and connects to it
// within the process. All are stopped at the end of the test. The connection has no reconnect
// buffer, as production connections to the sync bucket.
func StartTestJetStream(t testing.TB) (*server.Server, *nats.Conn, jetstream.JetStream) {
	t.Helper()
	srv := StartTestServer(t, &server.Options{
		ServerName: "test",
		DontListen: true,
		JetStream:  true,
		StoreDir:   storeDir(t),
	})
	conn := Connect(t, srv)
	return srv, conn, NewJetStream(t, conn)
}

// storeDir is like t.TempDir, but retries the removal: a server's shutdown does not wait for a stream that is creating
// the files of a batch.
func storeDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "spinifex-test-store-")
	require.NoError(t, err)
	t.Cleanup(func() {
		for range 100 {
			if err = os.RemoveAll(dir); err == nil {
				return
			}
		}
		t.Errorf("remove the server's directory: %v", err)
	})
	return dir
}

// StartTestServer starts a server with the given options, without signal handlers and logs, and
// stops it at the end of the test. Use it to restart a server on a store directory.
func StartTestServer(t testing.TB, opts *server.Options) *server.Server {
	t.Helper()
	if raceDetector && inBubble() {
		// All timers of a bubble share one context of the race detector, which crashes when two threads run them at once
		// (go.dev/issue/78156 looks like it). A server has timers enough for that to happen.
		before := runtime.GOMAXPROCS(1)
		t.Cleanup(func() { runtime.GOMAXPROCS(before) })
	}
	opts.NoSigs = true
	opts.NoLog = true
	srv, err := server.NewServer(opts)
	require.NoError(t, err)
	srv.Start()
	t.Cleanup(func() {
		if inBubble() {
			synctest.Wait() // a stream that is created during the shutdown leaks a goroutine
		}
		StopServer(srv)
		if inBubble() {
			DropPooledTimers()
			time.Sleep(time.Second) // for goroutines of the server that sleep before they see that it has stopped
		}
	})
	require.True(t, srv.ReadyForConnections(startTimeout), "server %s not ready", opts.ServerName)
	return srv
}

// inBubble goes by the clock, which starts in the year 2000 in one; nothing else tells.
func inBubble() bool { return time.Now().Year() < 2020 }

// Bubble runs a test in virtual time, without timers of earlier tests.
func Bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	DropPooledTimers()
	synctest.Test(t, test)
}

// DropPooledTimers empties the client library's pool of timers. It is one for the whole process, and
// a timer that was made in a bubble must not be used outside of it: the runtime ends the process
// then. Connections put one there whenever they flush with a time limit, which they do after each
// reconnect, and when they drain. A pool forgets what two collections have found unused. The end of a
// server in a bubble does it; a connection that is closed after it needs one more.
func DropPooledTimers() {
	runtime.GC()
	runtime.GC()
}

// StopServer stops a server and waits until it has stopped. Stopping twice is fine.
func StopServer(srv *server.Server) {
	srv.Shutdown()
	srv.WaitForShutdown()
}

// CopyStore copies a server's files into a new or empty directory. It starts again if a file disappears, because a
// server removes purged messages and deleted streams in the background, even after StopServer.
func CopyStore(t testing.TB, to, from string) {
	t.Helper()
	var err error
	Eventually(t, startTimeout, func() (bool, string) {
		require.NoError(t, os.RemoveAll(to))
		err = os.CopyFS(to, os.DirFS(from))
		return !errors.Is(err, fs.ErrNotExist), fmt.Sprint(err)
	})
	require.NoError(t, err)
}

// Connect connects to a server within the process and closes the connection at the end of the
// test. The options are added to the defaults: no reconnect buffer, reconnect without end.
func Connect(t testing.TB, srv *server.Server, opts ...nats.Option) *nats.Conn {
	t.Helper()
	all := append([]nats.Option{
		nats.InProcessServer(srv),
		nats.ReconnectBufSize(-1),
		nats.ReconnectWait(20 * time.Millisecond),
		nats.MaxReconnects(-1),
	}, opts...)
	conn, err := nats.Connect("", all...)
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return conn
}

// NewJetStream returns a JetStream handle on the connection.
func NewJetStream(t testing.TB, conn *nats.Conn) jetstream.JetStream {
	t.Helper()
	js, err := jetstream.New(conn)
	require.NoError(t, err)
	return js
}
