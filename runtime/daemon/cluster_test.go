package daemon

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/drain"
	"github.com/mulgadc/spinifex/runtime/status"
)

// One of three nodes has a wrong clock. The finding does not depend on which node asks.
func TestClusterStatus_ClockSkew(t *testing.T) {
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
			nodes := kvstore.Open(conn.JetStream(), messaging.NodesBucket)
			p.drain = drain.NewWatch(nodes, name, slog.New(slog.DiscardHandler))
			p.clock = func() time.Time { return time.Now().Add(offset) }
			answering.Go(func() { _ = p.serveClusterStatus(ctx) })
		}
		synctest.Wait()
		cloud, err := status.InspectCluster(t.Context(), testConfig(t, "n3"), conn)
		require.NoError(t, err)
		require.Len(t, cloud.Nodes, 3)
		var found []string
		for _, f := range cloud.Findings() {
			assert.False(t, f.Fault, "%+v", f)
			found = append(found, f.What)
		}
		assert.Equal(t, []string{"the clock of n3 differs from the other nodes by -5s"}, found)
	})
}
