package daemon

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// TestTheStateIsBroughtOnce ends the first node after it has brought the state and before it remembers that. The
// others serve by then, and what they write must outlive its next start.
func TestTheStateIsBroughtOnce(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	cfg := testConfig(t, "n1")
	_, err := InitCluster(t.Context(), cfg, 3, "127.0.0.1", log)
	require.NoError(t, err)
	data, err := node.OpenDataDir(cfg.Node.DataDir, node.RoleNATS)
	require.NoError(t, err)
	defer data.Close()

	srv, _, _ := testkit.StartTestJetStream(t) // stands for the cluster
	conn := embeddedServer(t, srv)
	one, err := clustersize.Declare(1)
	require.NoError(t, err)
	p := &process{cfg: cfg, log: log, name: "n1/daemon", data: data, conn: conn, operator: conn, size: one}
	nodes := kvstore.Open(conn.JetStream(), messaging.NodesBucket)
	require.ErrorContains(t, p.awaitState(t.Context()), "not brought the state yet")
	require.NoError(t, p.bringState(t.Context()))
	require.NoError(t, p.awaitState(t.Context()), "from now on the others serve")

	_, err = nodes.Put(t.Context(), "test", []byte("acknowledged"))
	require.NoError(t, err)
	require.NoError(t, p.bringState(t.Context()))
	entry, err := nodes.Get(t.Context(), "test")
	require.NoError(t, err)
	assert.Equal(t, "acknowledged", string(entry.Value))
}

// TestANodeThatWasTakenOutLearnsOfIt, however far it had come when it was, and also when nobody could tell at its start.
func TestANodeThatWasTakenOutLearnsOfIt(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	book := cluster.NewBook(func(bucket string) *kvstore.Bucket { return kvstore.Open(js, bucket) })
	log := slog.New(slog.DiscardHandler)
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := listener.Addr().String()
	_, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	options := func(name, id string) (*config.Config, cluster.NodeOptions) {
		cfg := testConfig(t, name)
		return cfg, cluster.NodeOptions{
			Name: name, NodeID: strings.Repeat(id, 32), DataDir: cfg.Node.DataDir, SealingKey: cfg.Node.SealingKey,
			Host: "127.0.0." + id, RoutePort: "1", JoinPort: port,
		}
	}
	_, opts := options("n1", "1")
	tokens, err := cluster.Init(t.Context(), book, opts, 3)
	require.NoError(t, err)
	state, err := cluster.ReadState(opts.DataDir)
	require.NoError(t, err)
	first, err := cluster.NewServer(opts.DataDir, state, cluster.Hooks{Asked: func(cluster.Member, string, error) {}}, log)
	require.NoError(t, err)
	first.SetBook(book)
	serving := make(chan error, 1)
	ctx, stop := context.WithCancel(t.Context())
	go func() { serving <- first.Run(ctx, listener) }()
	defer func() { stop(); <-serving }()

	join := func(name, id, token string) *process {
		cfg, opts := options(name, id)
		state, err := cluster.Join(t.Context(), addr, token, opts, func() error { return nil })
		require.NoError(t, err)
		return &process{cfg: cfg, log: log, member: membership{state: state}}
	}
	joined, formed := join("n2", "2", tokens[0]), join("n3", "3", tokens[1])
	require.NoError(t, first.Done())
	formed.member.state, err = formed.awaitMembership(t.Context(), formed.member.state)
	require.NoError(t, err)
	formed.member.port, err = cluster.NewServer(formed.cfg.Node.DataDir, formed.member.state, cluster.Hooks{}, log)
	require.NoError(t, err)

	require.NoError(t, book.Forget(t.Context(), "n2"))
	require.NoError(t, book.Forget(t.Context(), "n3"))
	_, err = joined.awaitMembership(t.Context(), joined.member.state)
	require.ErrorIs(t, err, cluster.ErrLeft)
	running, end := context.WithCancelCause(t.Context())
	formed.member.end = end
	require.ErrorIs(t, formed.askMembership(running), cluster.ErrLeft)
	for _, p := range []*process{joined, formed} {
		state, err := cluster.ReadState(p.cfg.Node.DataDir)
		require.NoError(t, err)
		assert.Equal(t, cluster.Left, state.Stage)
		_, err = InitCluster(t.Context(), p.cfg, 3, "127.0.0.1", log)
		require.ErrorContains(t, err, "has left the cluster")
	}
}

// Of three nodes one has another time than the others. Which one asks does not matter.
func TestTheDoctorFindsAClockThatIsWrong(t *testing.T) {
	offsets := map[string]time.Duration{"n1": 0, "n2": 300 * time.Millisecond, "n3": -5 * time.Second}
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		conn, err := messaging.Connect(t.Context(), messaging.Options{Name: "cli", InProcess: srv})
		require.NoError(t, err)
		defer conn.Close()
		ctx, cancel := context.WithCancel(t.Context())
		var answering sync.WaitGroup
		defer answering.Wait()
		defer cancel()
		for name, offset := range offsets {
			p := &process{cfg: testConfig(t, name), name: name + "/daemon", conn: conn}
			p.drain = newDrainWatch(kvstore.Open(conn.JetStream(), messaging.NodesBucket), name, slog.New(slog.DiscardHandler))
			p.clock = func() time.Time { return time.Now().Add(offset) }
			answering.Go(func() { _ = p.tellCluster(ctx) })
		}
		synctest.Wait()
		status, err := operator.LookAtCluster(t.Context(), testConfig(t, "n3"), conn)
		require.NoError(t, err)
		require.Len(t, status.Nodes, 3)
		var found []string
		for _, f := range status.Findings() {
			assert.False(t, f.Fault, "%+v", f)
			found = append(found, f.What)
		}
		assert.Equal(t, []string{"the clock of n3 is -5s from the others'"}, found)
	})
}
