package replica

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

func TestOwn_AppendsNothingBehindALostEnd(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		fill(t, n.start().own(), 0, 1)
		n.stop()
		n.start().link.lostEnd.Store(true)
		require.NoError(t, n.replica.WaitReady(t.Context()))
		records := len(n.store.clone().records)

		err := n.replica.Own(t.Context(), func(context.Context, tablestore.DB) error { return nil })
		require.ErrorIs(t, err, tablestore.ErrUnavailable)
		require.ErrorContains(t, err, errLostEnd.Error())
		require.Len(t, n.store.clone().records, records)
		require.Contains(t, n.problems(), "salvage")
		require.True(t, IsDamage(CheckRecords(t.Context(), n.link)), "a backup must list the loss")
	})
}

func TestProbeLog_RepairsDroppedRecordPromptly(t *testing.T) {
	for name, dropped := range map[string]int{"first": 0, "middle": 3} {
		for owner, restarts := range map[string]bool{"new owner": true, "same owner": false} {
			t.Run(name+", "+owner, func(t *testing.T) {
				withNode(t, func(t *testing.T, n *node) {
					n.tuning = defaultTuning()
					db := n.start().own()
					for i := range 8 {
						fill(t, db, i, i+1)
					}
					elapse(time.Minute)
					require.NoError(t, CheckRecords(t.Context(), n.link))
					require.Zero(t, n.replica.Status().Checkpointed)

					n.store.change(func() { n.store.records[dropped] = nil })
					require.True(t, IsDamage(CheckRecords(t.Context(), n.link)))
					require.Error(t, n.readCopy(n.store, readNothing))
					if restarts {
						n.stop()
						n.start().own()
					} else {
						fill(t, db, 7, 8)
						elapse(pollEvery)
					}
					elapse(2 * tick)
					require.NoError(t, CheckRecords(t.Context(), n.link))
					require.NoError(t, n.readCopy(n.store, hasRows(t, 8)))
				})
			})
		}
	}
}
