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

	rebuilt := inspectorOf(c.Servers[0])
	n := rebuilt.server.Load()
	n.opts.Log = slog.New(slog.DiscardHandler)
	n.opts.Cluster = &ClusterOptions{}
	var watch damageWatch
	inspect := func() storecheck.Copy { return testkit.Must(rebuilt.Inspect(t.Context(), "s"))(t) }
	rebuild := func(term uint64) storecheck.Condition {
		r := storecheck.Report{
			Stream: "s", State: storecheck.Rebuilding, Found: time.Now(), LastSeq: 1, SourceTerm: term,
			Path: filepath.Join(n.store.Dir, "damaged", "s"),
		}
		require.NoError(t, os.MkdirAll(r.Path, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(r.Path, "damage.json"), testkit.Must(json.Marshal(r))(t), 0o600))
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			return storecheck.Copies{inspect()}.InUse().AnyUnconfirmed(), "other nodes do not know that it may lead"
		})
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			n.finishRebuild(r, &watch)
			return !inspect().Unconfirmed, "the rebuild has not ended"
		})
		return inspect().Condition
	}
	var term uint64
	awaitLaterTerm := func(after uint64) {
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			term = inspect().Term
			return term > after, "no new leader"
		})
	}
	awaitLaterTerm(0)
	for rebuild(term) != storecheck.CopyIntact {
		// A busy machine can cause an election of its own.
		require.NotEqual(t, term, termOf(n.srv, "s"), "rejected although the leader is the same")
		require.NoError(t, n.store.Accept(storecheck.Report{Path: filepath.Join(n.srv.StoreDir(), "$G/streams/s")}))
		awaitLaterTerm(term)
	}

	began := term
	require.NoError(t, c.Servers[c.StreamLeader("s")].JetStreamStepdownStream(server.DEFAULT_GLOBAL_ACCOUNT, "s"))
	awaitLaterTerm(began)
	assert.Equal(t, storecheck.CopyDamaged, rebuild(began))
	assert.Contains(t, inspect().Damage, "leader changed")
	assert.NotZero(t, watch.repeatAt)
}
