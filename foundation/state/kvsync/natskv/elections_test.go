package natskv_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestElections(t *testing.T) {
	c := testkit.StartTestCluster(t, 3)
	_, js := c.Connect(t, 0)
	newStore(t, js, "b", 3)
	stream := natskv.StreamName("b")
	leader := c.StreamLeader(stream)
	conn, js := c.Connect(t, (leader+1)%3)
	s, err := natskv.Open(t.Context(), js, "b")
	require.NoError(t, err)
	put := func(key string) {
		testkit.Eventually(t, 30*time.Second, func() (bool, string) {
			_, err := s.Put(t.Context(), key, nil)
			return err == nil, fmt.Sprint(err)
		})
	}
	put("before")
	// Of so many, some would be on the leader even if they were placed at random.
	var watches []<-chan natskv.Change
	for range 12 {
		changes, err := s.Follow(t.Context(), "")
		require.NoError(t, err)
		require.Equal(t, "before", (<-changes).Key)
		require.True(t, (<-changes).Ready)
		watches = append(watches, changes)
	}
	elections := natskv.FollowElections(conn, stream)
	require.NoError(t, conn.Flush())

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err = elections.Request(ctx, func(ctx context.Context) error {
		testkit.StopServer(c.Servers[leader])
		<-ctx.Done()
		return ctx.Err()
	})
	assert.ErrorIs(t, err, natskv.ErrLeaderChanged, "a request without a response ends with the election")

	put("after")
	for _, changes := range watches {
		change, open := <-changes
		require.True(t, open, "the watch survives its server")
		assert.Equal(t, "after", change.Key, "nothing is repeated")
	}
}
