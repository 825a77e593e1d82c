package sweep

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/backup"
)

type emptyFleet struct{ machinesapi.Machines }

func (emptyFleet) Nodes(context.Context) ([]machinesapi.Node, error) { return nil, nil }

func TestPeriodicSweep_KeepsPossibleUserData(t *testing.T) {
	require.Contains(t, backup.ExcludedStreams(), kvstore.BucketStream(messaging.NodesBucket),
		"needed to detect a restore")
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		conn, err := messaging.Connect(t.Context(), messaging.Options{Name: "n1/daemon", InProcess: srv})
		require.NoError(t, err)
		defer conn.Close()
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		open := func(name string) *kvstore.Bucket { return kvstore.Open(conn.JetStream(), name) }
		_, err = open(messaging.NodesBucket).Barrier(ctx)
		require.NoError(t, err)

		garbage := []machinesapi.Garbage{
			{ID: "claim"}, {ID: "volume", Manual: true},
			{ID: "old", Written: time.Now().Add(-time.Hour)}, {ID: "new", Written: time.Now().Add(time.Second)},
		}
		removals := make(chan string, len(garbage))
		for i, g := range garbage {
			garbage[i].Remove = func(context.Context) error {
				removals <- g.ID
				return nil
			}
		}
		find := func(context.Context) ([]machinesapi.Garbage, error) { return garbage, nil }
		sweeper := Sweeper{
			Process:    "n1/daemon",
			Log:        slog.New(slog.DiscardHandler),
			Collectors: []machinesapi.Collector{{Name: "all", Find: find}},
		}
		wg.Go(func() { _ = sweeper.Run(ctx, conn) })
		synctest.Wait()
		removed := func(err error) (ids []string) {
			require.NoError(t, err)
			for len(removals) > 0 {
				ids = append(ids, <-removals)
			}
			return ids
		}
		periodic := func() []string { return removed(PeriodicSweep(ctx, conn, emptyFleet{}, open, sweeper.Log)) }
		manual := func(remove bool) []string {
			swept, err := Sweep(ctx, conn, emptyFleet{}, remove)
			require.NoError(t, err)
			return removed(swept.Err())
		}

		for range 2 {
			require.Equal(t, []string{"claim", "new"}, periodic())
		}
		for _, lost := range []string{messaging.NodesBucket, index.Bucket} {
			require.NoError(t, kvstore.DropStream(ctx, conn.JetStream(), kvstore.BucketStream(lost)))
			require.Empty(t, periodic(), lost)
			_, err = open(lost).Barrier(ctx)
			require.NoError(t, err)
			require.Empty(t, manual(false))
			require.Empty(t, periodic(), "neither a new bucket nor a dry run resumes it")
			require.Len(t, manual(true), len(garbage))
			require.Equal(t, []string{"claim", "old", "new"}, periodic())
		}
	})
}
