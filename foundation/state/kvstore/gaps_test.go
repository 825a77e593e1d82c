package kvstore_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestGaps_Await(t *testing.T) {
	// The first query returns a sequence in the middle of a batch.
	const middle, end = 5, 8
	for name, c := range map[string]struct {
		single bool       // the copy applies entries one by one
		before []uint64   // the gaps before the call
		during [][]uint64 // the gaps in each round
		want   []uint64   // the sequence that each round waits for
	}{
		"no gap":                 {want: []uint64{middle}},
		"earlier gap":            {before: []uint64{2}, want: []uint64{end}},
		"single entries":         {single: true, before: []uint64{2}, want: []uint64{middle}},
		"gap at the sequence":    {during: [][]uint64{{middle}}, want: []uint64{middle, end}},
		"gap after the sequence": {during: [][]uint64{{middle + 1}}, want: []uint64{middle}},
		"gaps in each round":     {during: [][]uint64{{2, 6}, {7}, {end + 1}}, want: []uint64{middle, end, end}},
		"restarted watch":        {during: [][]uint64{{middle + 1, 1}}, want: []uint64{middle, end}},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				_, _, js := testkit.StartTestJetStream(t)
				b := kvstore.Open(js, "things")
				first := testkit.Must(b.Put(t.Context(), "key", nil))(t)
				for range end {
					testkit.Must(b.Put(t.Context(), "key", nil))(t)
				}
				gaps := kvstore.Gaps{WholeBatches: !c.single}
				add := func(starts []uint64) {
					for _, from := range starts {
						gaps.Add(first + from)
					}
				}
				var waited []uint64
				reach := func(_ context.Context, sequence uint64) error {
					if round := len(waited); round < len(c.during) {
						add(c.during[round])
					}
					waited = append(waited, sequence-first)
					return nil
				}
				add(c.before)
				query := func(context.Context) (uint64, error) { return first + middle, nil }
				require.NoError(t, gaps.Await(t.Context(), b, query, reach))
				assert.Equal(t, c.want, waited)
				assert.False(t, gaps.MayLack(first+middle), "later gaps must not starve the reader")
				gaps.Add(first + middle)
				assert.True(t, gaps.MayLack(first+middle))
				assert.False(t, gaps.MayLack(first+middle-1))
			})
		})
	}
}
