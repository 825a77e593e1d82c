package kvquorum

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// A leader that is cut off while clients write to it must discard those writes before its replica is current.
func TestPartitionedNode_CatchesUpAfterManyUncommittedWrites(t *testing.T) {
	testkit.RequireFull(t)
	// Without the workaround in runtime/node, each entry takes about a second.
	const uncommitted, limit = 120, 45 * time.Second
	s := form(t)
	s.settled()
	isolated := s.js(0)
	majority := kvstore.Open(s.js(1), "clients", kvstore.WithSize(s.size()))
	put := func(ctx context.Context) error {
		_, err := majority.Put(ctx, "record", []byte("committed"))
		return err
	}
	until(t, time.Now(), put)
	// A node takes a snapshot when it first leads a stream. After the partition, that would replace the catch-up.
	s.leadStream(1, natskv.StreamName("clients"))
	s.leadStream(2, natskv.StreamName("clients"))
	s.leadStore(0)
	stream, err := isolated.Stream(t.Context(), natskv.StreamName("clients"))
	require.NoError(t, err)
	group := stream.CachedInfo().Cluster.RaftGroup

	s.isolate(0)
	// A route that survives delivers the new leader's first entry late, and the log is then truncated in one step.
	routesClosed := time.After(20 * time.Second)
	pace := time.NewTicker(25 * time.Millisecond) // so that each write is an entry of the Raft log
	defer pace.Stop()
	for range uncommitted {
		<-pace.C
		require.NoError(t, isolated.Conn().Publish("$KV.clients.lost", []byte("uncommitted")))
	}
	until(t, time.Now(), put)
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for ctx.Err() == nil {
			<-pace.C
			attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
			_ = put(attempt) // the returning node causes an election
			cancel()
		}
	})
	<-routesClosed
	s.hosts[0].Heal()
	healed := time.Now()
	testkit.Eventually(t, limit, func() (bool, string) {
		r := s.nodes[1].Spinifex("bucket", "audit")
		return r.Status == 0, r.Stdout + r.Stderr
	})
	t.Logf("all copies were current %.1f s after the node returned", time.Since(healed).Seconds())

	// With another node down, a write succeeds only if the audit was right.
	s.nodes[2].Kill()
	testkit.EventuallyPrecise(t, 20*time.Second, func() (bool, string) {
		attempt, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		err := put(attempt)
		return err == nil, fmt.Sprint(err)
	})
	warned := strings.Contains(s.nodes[0].Log(), group+"] Expected first catchup entry")
	assert.True(t, warned, "the fault was not reproduced, or the server no longer has it")
}

// leadStream makes a node win an election of a stream, even if it leads it already.
func (s *site) leadStream(leader int, name string) {
	s.t.Helper()
	js := s.js(leader)
	server := js.Conn().ConnectedServerName()
	moved := false
	testkit.EventuallyPrecise(s.t, patience, func() (bool, string) {
		stream, err := js.Stream(s.t.Context(), name)
		if err != nil {
			return false, err.Error()
		}
		current := stream.CachedInfo().Cluster.Leader
		if current != server && current != "" {
			moved = true
		}
		if current == server && moved {
			return true, ""
		}
		var placement []byte
		if moved {
			placement = fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, server)
		}
		_, err = js.Conn().Request("$JS.API.STREAM.LEADER.STEPDOWN."+name, placement, time.Second)
		return false, fmt.Sprintf("%s is led by %s: %v", name, current, err)
	})
}
