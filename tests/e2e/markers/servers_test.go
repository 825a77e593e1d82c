package markers

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	bucketName = "things"
	// patience bounds every wait; it is generous for a busy machine.
	patience = 10 * time.Minute
)

// servers are NATS processes that sync every write, as the embedded server does, and restart on their ports and data.
type servers struct {
	t     *testing.T
	path  string
	args  [][]string
	urls  []string
	procs []*process.Process
	kills int
}

func startServers(t *testing.T, n int) *servers {
	dir := t.TempDir()
	path, err := process.Build(t.Context(), dir, "./internal/natsd")
	require.NoError(t, err)
	s := &servers{t: t, path: path, procs: make([]*process.Process, n)}
	ports := testkit.FreePorts(t, 2*n)
	var routes []string
	for _, port := range ports[n:] {
		routes = append(routes, fmt.Sprint(port))
	}
	for i := range n {
		name := serverName(i)
		args := []string{"-dir", filepath.Join(dir, name), "-name", name, "-port", fmt.Sprint(ports[i])}
		if n > 1 {
			args = append(args, "-route", routes[i], "-peers", strings.Join(routes, ","))
		}
		s.args = append(s.args, args)
		s.urls = append(s.urls, fmt.Sprint("nats://127.0.0.1:", ports[i]))
		s.start(i)
	}
	t.Cleanup(func() {
		for _, p := range s.procs {
			_ = p.Kill() // fails only for one that has ended
		}
	})
	return s
}

func serverName(i int) string { return fmt.Sprint("n", i+1) }

func (s *servers) start(i int) {
	p, err := process.Start(process.Options{Path: s.path, Args: s.args[i]})
	require.NoError(s.t, err)
	s.procs[i] = p
}

// crash kills servers, all before the first starts again.
func (s *servers) crash(which ...int) {
	for _, i := range which {
		require.True(s.t, s.procs[i].Running(), "%s has ended by itself: %s", serverName(i), s.procs[i].Output())
		require.NoError(s.t, s.procs[i].Kill())
		s.kills++
	}
	for _, i := range which {
		s.start(i)
	}
}

// connect returns a connection that reconnects for ever and sends nothing late.
func (s *servers) connect() jetstream.JetStream {
	conn, err := nats.Connect(strings.Join(s.urls, ","), nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1),
		nats.ReconnectWait(20*time.Millisecond), nats.ReconnectJitter(0, 0), nats.ReconnectBufSize(-1))
	require.NoError(s.t, err)
	s.t.Cleanup(conn.Close)
	return testkit.NewJetStream(s.t, conn)
}

// open returns a handle of the bucket that remembers nothing.
func (s *servers) open(js jetstream.JetStream) *kvstore.Bucket {
	size, err := clustersize.Declare(len(s.procs))
	require.NoError(s.t, err)
	return kvstore.Open(js, bucketName, kvstore.WithSize(size))
}

// lead makes a server the leader of the bucket, so that reads show its replica.
func (s *servers) lead(js jetstream.JetStream, i int) {
	if len(s.procs) == 1 {
		return
	}
	stream := kvstore.BucketStream(bucketName)
	request := fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, serverName(i))
	retry(s.t, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		found, err := js.Stream(ctx, stream)
		if err != nil {
			return err
		}
		cluster := found.CachedInfo().Cluster
		if cluster.Leader == serverName(i) {
			return nil
		}
		for _, peer := range cluster.Replicas {
			if peer.Name == serverName(i) && peer.Current {
				_, err = js.Conn().RequestWithContext(ctx, "$JS.API.STREAM.LEADER.STEPDOWN."+stream, request)
			}
		}
		return fmt.Errorf("the leader is %q (step down: %v)", cluster.Leader, err)
	})
}

// retry calls try until it succeeds.
func retry(t *testing.T, try func(context.Context) error) {
	t.Helper()
	testkit.Eventually(t, patience, func() (bool, string) {
		err := try(t.Context())
		return err == nil, fmt.Sprint(err)
	})
}
