package store

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
)

func TestSearch_SmallWindow(t *testing.T) {
	r, random := newRig(t), rand.New(rand.NewPCG(1, 2))
	g, streams := r.group(Group{Account: "1", Name: "g"}, 10)
	for i := range 60 {
		first := logsapi.Event{Time: 1 + random.Int64N(30), Message: string(rune('0' + i))}
		last := logsapi.Event{Time: first.Time + random.Int64N(10), Message: first.Message + "'"}
		require.NoError(t, r.append(streams[i%10], "", first, last))
	}
	want := r.read(g, Query{})
	require.Len(t, want, 120)
	for _, size := range []int{1, 3000} {
		r.windowBytes = size
		for _, q := range []Query{{}, {Limit: 7}, {Limit: 7, Backward: true}, {Budget: time.Nanosecond}} {
			assert.Equal(t, want, r.read(g, q), "%d bytes, %+v", size, q)
		}
	}
	w := &window{store: r.Store, q: &Query{Streams: r.streams(g), End: math.MaxInt64}, raw: smallRaw}
	require.NoError(t, w.list(t.Context(), Position{}))
	assert.Less(t, len(w.chunks), 8)
}
