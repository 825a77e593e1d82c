package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// scriptedGroup reports one index after the other, and then repeats the last.
type scriptedGroup struct {
	server.RaftNode
	state   server.RaftState
	indexes []uint64
	polls   int
}

func (g *scriptedGroup) State() server.RaftState { return g.state }

func (g *scriptedGroup) Progress() (index, commit, applied uint64) {
	g.polls++
	return g.current(), 0, 0
}

func (g *scriptedGroup) current() uint64 { return g.indexes[min(g.polls, len(g.indexes))-1] }

func TestRestartCatchups(t *testing.T) {
	for name, c := range map[string]struct {
		state           server.RaftState
		indexes, wanted []uint64
	}{
		"once for each truncation": {server.Follower, []uint64{9, 9, 9, 8, 8, 8, 7}, []uint64{9, 8, 7}},
		"not while it truncates":   {server.Follower, []uint64{9, 8, 7, 6}, []uint64{6}},
		"not after the log grew":   {server.Follower, []uint64{9, 9, 8, 20, 19}, []uint64{9}},
		"not in a stopped group":   {server.Closed, []uint64{9}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				group := &scriptedGroup{state: c.state, indexes: c.indexes}
				var cancelledAt []uint64
				restartCatchups(group, func() { cancelledAt = append(cancelledAt, group.current()) })
				assert.Equal(t, c.wanted, cancelledAt)
			})
		})
	}
}

// It calls private code of the server, which another version may have changed.
func TestCancelCatchupOf_KeepsTheGroupWorking(t *testing.T) {
	c := testkit.StartTestCluster(t, 3)
	_, js := c.Connect(t, 0)
	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s", Subjects: []string{"s"}, Replicas: 3})
	require.NoError(t, err)
	name := stream.CachedInfo().Cluster.RaftGroup
	for _, srv := range c.Servers {
		exists := func() (bool, string) { return lookupRaftNode(srv, name) != nil, "no group" }
		testkit.Eventually(t, time.Minute, exists)
		cancelCatchupOf(lookupRaftNode(srv, name))
	}
	_, err = js.Publish(t.Context(), "s", nil)
	assert.NoError(t, err)
}
