package node

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

func inspectorOf(srv *server.Server) *Inspector {
	n := &NATSServer{srv: srv, store: storecheck.Store{Dir: filepath.Dir(srv.StoreDir()), Clustered: true}}
	n.scrubber = storecheck.NewScrubber(n.store, n.recovering, slog.New(slog.DiscardHandler))
	inspector := &Inspector{store: n.store}
	inspector.server.Store(n)
	return inspector
}

func TestInspector_NoRebuildFromDamagedLeader(t *testing.T) {
	c := testkit.StartTestCluster(t, 3)
	_, js := c.Connect(t, 0)
	_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s", Subjects: []string{"s"}, Replicas: 3})
	require.NoError(t, err)
	_, err = js.Publish(t.Context(), "s", []byte("payload"))
	require.NoError(t, err)
	leader := c.StreamLeader("s")
	damaged := inspectorOf(c.Servers[leader])
	intact := inspectorOf(c.Servers[(leader+1)%3])
	testkit.StopServer(c.Servers[(leader+2)%3])
	copies := func() storecheck.Copies {
		return storecheck.Copies{
			testkit.Must(damaged.Inspect(t.Context(), "s"))(t), testkit.Must(intact.Inspect(t.Context(), "s"))(t),
		}
	}
	replaceable := func() (bool, string) {
		others := copies()
		return storecheck.Store{}.Replaceable(storecheck.Report{LastSeq: 1}, others), others.String()
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		others := copies()
		stored := others[0].LastSeq == 1 && others[1].LastSeq == 1
		return stored && others[1].Role == storecheck.Follower, others.String()
	})

	file := filepath.Join(c.Servers[leader].StoreDir(), "$G", "streams", "s", "msgs", "1.blk")
	content := bytes.ReplaceAll(testkit.Must(os.ReadFile(file))(t), []byte("payload"), []byte("Payload"))
	require.NoError(t, os.WriteFile(file, content, 0o600))
	ok, others := replaceable()
	assert.False(t, ok, others)
	assert.Len(t, testkit.Must(damaged.store.Reports())(t), 1, "the leader knows that it must yield")

	n := damaged.server.Load()
	n.opts.Cluster = &ClusterOptions{Copies: func(context.Context, string) storecheck.Copies {
		return storecheck.Copies{copies()[1], {Condition: storecheck.CopyUnreachable}}
	}}
	var watch damageWatch
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		n.lookAtDamage(t.Context(), &watch)
		return replaceable()
	})

	testkit.StopServer(c.Servers[leader])
	assert.Empty(t, copies()[0].Role, "a stopped server cannot be elected")
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		others := copies()
		return others[1].Role == storecheck.Candidate, others.String()
	})

	c.Restart((leader + 1) % 3)
	intact = inspectorOf(c.Servers[(leader+1)%3])
	assert.Equal(t, storecheck.Candidate, copies()[1].Role, "a server that has started alone follows no leader")
}

func TestFinishRebuild_AgainAfterAChangeOfLeader(t *testing.T) {
	c := testkit.StartTestCluster(t, 3)
	_, js := c.Connect(t, 0)
	_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s", Subjects: []string{"s"}, Replicas: 3})
	require.NoError(t, err)
	testkit.Must(js.Publish(t.Context(), "s", []byte("payload")))(t)
	leader := c.StreamLeader("s")
	source := testkit.Must(inspectorOf(c.Servers[leader]).Inspect(t.Context(), "s"))(t)
	require.NotZero(t, source.Term)

	rebuilt := inspectorOf(c.Servers[(leader+1)%3])
	n := rebuilt.server.Load()
	n.opts.Log = slog.New(slog.DiscardHandler)
	n.opts.Cluster = &ClusterOptions{}
	inspect := func() storecheck.Copy { return testkit.Must(rebuilt.Inspect(t.Context(), "s"))(t) }
	rebuild := func() storecheck.Condition {
		r := storecheck.Report{
			Stream: "s", State: storecheck.Rebuilding, LastSeq: 1, SourceTerm: source.Term,
			Path: filepath.Join(n.store.Dir, "damaged", "s"),
		}
		require.NoError(t, os.MkdirAll(r.Path, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(r.Path, "damage.json"), testkit.Must(json.Marshal(r))(t), 0o600))
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			others := storecheck.Copies{inspect()}
			return others.SourceTerm() != 0, "other rebuilds do not know that it may lead: " + others.String()
		})
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			n.finishRebuild(r)
			return !inspect().Unconfirmed, "the rebuild has not ended"
		})
		return inspect().Condition
	}
	assert.Equal(t, storecheck.CopyIntact, rebuild())

	require.NoError(t, c.Servers[leader].JetStreamStepdownStream(server.DEFAULT_GLOBAL_ACCOUNT, "s"))
	testkit.Eventually(t, time.Minute, func() (bool, string) { return inspect().Term > source.Term, "no new leader" })
	assert.Equal(t, storecheck.CopyDamaged, rebuild())
	assert.Contains(t, inspect().Damage, "leader changed")
}
