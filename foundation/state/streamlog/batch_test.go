package streamlog_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestAppendAll_StoresEachEntryOnceAndInOrder(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, conn, js := testkit.StartTestJetStream(t)
		log := streamlog.New(js, clustersize.Size{}, config())
		stream, err := log.Stream(t.Context())
		require.NoError(t, err)
		released := stream.CachedInfo().Config
		released.AllowAtomicPublish = false // as version 0.3 creates it
		_, err = js.UpdateStream(t.Context(), released)
		require.NoError(t, err)
		var entries []streamlog.Entry
		var want []string
		for i := 1; i <= 1230; i++ {
			id := strconv.Itoa(i)
			entries = append(entries, streamlog.Entry{Account: "a", ID: id, Data: []byte(strconv.Quote(id))})
			want = append(want, fmt.Sprint(i, " a ", i))
		}

		require.NoError(t, log.AppendAll(t.Context(), entries[:1200]))
		assert.Less(t, conn.Stats().InMsgs, uint64(30), "responses from the server")
		require.NoError(t, log.AppendAll(t.Context(), entries[1190:1228]), "a batch that starts with repeats")
		require.NoError(t, log.AppendAll(t.Context(), entries[1228:]), "too few for a batch")

		assert.Equal(t, want, read(t, log, streamlog.Query{}))
	})
}
