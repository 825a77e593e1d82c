package daemon

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/drain"
)

func TestWaitElections_WithoutWinners(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		p := &process{log: slog.New(slog.DiscardHandler), sync: kvstore.OpenSyncBucket(js)}
		p.locks = newDaemonLocks(p.sync, "n1", allRoles, defaultTTLs)
		p.drain = drain.NewWatch(kvstore.Open(js, messaging.NodesBucket), "n1", p.log)

		step, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		assert.NoError(t, p.waitElections(step), "the start continues")

		stopped, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		assert.ErrorIs(t, p.waitElections(stopped), context.DeadlineExceeded)
	})
}
