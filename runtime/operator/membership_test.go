package operator

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
)

func newNodeConfig(t *testing.T, name string) *config.Config {
	t.Helper()
	environ := []string{"SPINIFEX_NODE_NAME=" + name, "SPINIFEX_NODE_DATA_DIR=" + filepath.Join(t.TempDir(), "data")}
	cfg, err := config.Load(config.Source{Environ: environ, Host: config.Host{Hostname: name, Home: t.TempDir()}})
	require.NoError(t, err)
	return cfg
}

// newSeed returns the seed of a first node whose cluster is forming.
func newSeed(t *testing.T) *cluster.Seed {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	cfg := newNodeConfig(t, "n1")
	_, err := InitCluster(t.Context(), cfg, 3, "127.0.0.1", log)
	require.NoError(t, err)
	data, err := node.OpenDataDir(cfg.Node.DataDir, node.RoleNATS)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, data.Close()) })

	srv, _, js := testkit.StartTestJetStream(t) // stands for the cluster
	conn, err := messaging.Connect(t.Context(), messaging.Options{Name: "n1/daemon", InProcess: srv})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	one, err := clustersize.Declare(1)
	require.NoError(t, err)
	open := func(bucket string) *kvstore.Bucket { return kvstore.Open(js, bucket) }
	return &cluster.Seed{Node: "n1", Data: data, Conn: conn, Admin: conn, Size: one, Open: open, Log: log}
}

func TestInitCluster_NoRoomForTheCopy(t *testing.T) {
	seed := newSeed(t)
	var disk unix.Statfs_t
	require.NoError(t, unix.Statfs(seed.Data.Path(), &disk))
	// A sparse file makes a stream look larger than the disk.
	streams := testkit.Must(filepath.Glob(seed.Data.Path("nats", "jetstream", "*", "streams", "*", "msgs")))(t)
	require.NotEmpty(t, streams)
	ballast := filepath.Join(streams[0], "ballast")
	require.NoError(t, os.WriteFile(ballast, nil, 0o600))
	require.NoError(t, os.Truncate(ballast, int64(disk.Blocks)*disk.Bsize))

	require.ErrorContains(t, seed.Copy(t.Context(), "n1/alone"), "is too full to copy the cloud's state")
	assert.Empty(t, testkit.Must(kvstore.StreamNames(t.Context(), seed.Conn.JetStream()))(t))

	require.NoError(t, os.Remove(ballast))
	require.NoError(t, seed.Copy(t.Context(), "n1/alone"))
	require.NoError(t, seed.Check(t.Context()))
}

func TestInitCluster_NoRoomIsRejected(t *testing.T) {
	cfg := newNodeConfig(t, "n1")
	log := slog.New(slog.DiscardHandler)
	_, err := InitCluster(t.Context(), cfg, 3, "127.0.0.1", log)
	require.NoError(t, err)
	var disk unix.Statfs_t
	require.NoError(t, unix.Statfs(cfg.Node.DataDir, &disk))
	pattern := filepath.Join(cfg.Node.DataDir, "nats", "jetstream", "*", "streams", "*", "msgs")
	ballast := filepath.Join(testkit.Must(filepath.Glob(pattern))(t)[0], "ballast")
	require.NoError(t, os.WriteFile(ballast, nil, 0o600))
	require.NoError(t, os.Truncate(ballast, int64(disk.Blocks)*disk.Bsize))

	_, err = InitCluster(t.Context(), cfg, 3, "127.0.0.1", log)
	assert.ErrorContains(t, err, "is too full to copy the cloud's state")
}

// The first node may die after it has copied the state but before it records that. Nodes of 0.3 already serve by
// then, and their writes must survive its next start.
func TestInitCluster_StateIsCopiedOnce(t *testing.T) {
	seed := newSeed(t)
	require.ErrorContains(t, seed.Check(t.Context()), "has not copied the state yet")
	require.NoError(t, seed.Copy(t.Context(), "n1/alone"))
	require.NoError(t, seed.Check(t.Context()), "from now on nodes of 0.3 serve")

	nodes := seed.Open(messaging.NodesBucket)
	_, err := nodes.Put(t.Context(), "test", []byte("acknowledged"))
	require.NoError(t, err)
	require.NoError(t, seed.Copy(t.Context(), "n1/alone"))
	entry, err := nodes.Get(t.Context(), "test")
	require.NoError(t, err)
	assert.Equal(t, "acknowledged", string(entry.Value))
}

// A removed node finds out at any stage, even if no node could tell it before its start, and cannot found a cluster.
func TestInitCluster_RemovedNode(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	membership := cluster.NewMembership(func(bucket string) *kvstore.Bucket { return kvstore.Open(js, bucket) })
	log := slog.New(slog.DiscardHandler)
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := listener.Addr().String()
	_, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	options := func(id string) (*config.Config, cluster.NodeOptions) {
		cfg := newNodeConfig(t, "n"+id)
		return cfg, cluster.NodeOptions{
			Name: "n" + id, NodeID: strings.Repeat(id, 32), Local: cluster.LocalOf(cfg),
			Host: "127.0.0." + id, RoutePort: "1", JoinPort: port,
		}
	}
	_, opts := options("1")
	tokens, err := cluster.Init(t.Context(), membership, opts, 3)
	require.NoError(t, err)
	state, err := cluster.ReadState(opts.DataDir)
	require.NoError(t, err)
	hooks := cluster.Hooks{Asked: func(cluster.Member, string, error) {}}
	first, err := cluster.NewServer(opts.Local, state, hooks, log)
	require.NoError(t, err)
	first.SetMembership(membership)
	serving := make(chan error, 1)
	ctx, stop := context.WithCancel(t.Context())
	go func() { serving <- first.Run(ctx, listener) }()
	defer func() { stop(); <-serving }()

	join := func(id, token string) (*config.Config, *cluster.State) {
		cfg, opts := options(id)
		state, err := cluster.Join(t.Context(), addr, token, opts, func() error { return nil })
		require.NoError(t, err)
		return cfg, state
	}
	joinedCfg, joined := join("2", tokens[0])
	formedCfg, formed := join("3", tokens[1])
	require.NoError(t, first.Done())
	formed, err = formed.PrepareStart(t.Context(), cluster.LocalOf(formedCfg), true, log)
	require.NoError(t, err)
	formedServer, err := cluster.NewServer(cluster.LocalOf(formedCfg), formed, cluster.Hooks{}, log)
	require.NoError(t, err)

	require.NoError(t, membership.Forget(t.Context(), "n2"))
	require.NoError(t, membership.Forget(t.Context(), "n3"))
	_, err = joined.PrepareStart(t.Context(), cluster.LocalOf(joinedCfg), true, log)
	require.ErrorIs(t, err, cluster.ErrLeft)
	running, end := context.WithCancelCause(t.Context())
	err = formedServer.WatchRemoval(running, formedCfg.Node.DataDir, formed, func() error {
		end(cluster.ErrLeft)
		return formedServer.Leave()
	})
	require.ErrorIs(t, err, cluster.ErrLeft)
	for _, cfg := range []*config.Config{joinedCfg, formedCfg} {
		state, err := cluster.ReadState(cfg.Node.DataDir)
		require.NoError(t, err)
		assert.Equal(t, cluster.Left, state.Stage)
		_, err = InitCluster(t.Context(), cfg, 3, "127.0.0.1", log)
		require.ErrorContains(t, err, "has left the cluster")
	}
}

func TestRevokeCertificates_RevokesTheWireGuardKey(t *testing.T) {
	seed := newSeed(t)
	require.NoError(t, seed.Copy(t.Context(), "n1/alone"))
	bucket := seed.Open(networkapi.Bucket)
	key := networkapi.Key(networkapi.KindTunnel, "edge")
	_, err := bucket.Put(t.Context(), key, []byte("{}"))
	require.NoError(t, err)
	require.NoError(t, RevokeCertificates(t.Context(), newNodeConfig(t, "n1"), seed.Conn, "edge"))
	_, err = bucket.Get(t.Context(), key)
	require.ErrorIs(t, err, kvstore.ErrNotFound)
}
