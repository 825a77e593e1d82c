package controlplane

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/store"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestJournalRead_LeaderMayBeDeposed(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, conn, direct := testkit.StartTestJetStream(t)
		size := testkit.Must(clustersize.Declare(1))(t)
		require.NoError(t, kvstore.NewLogs(direct, size, "eks", 1<<20).Create(t.Context(), "demo"))
		js, setSilence := testkit.SilentLeader(t, conn)
		log := testkit.Must(kvstore.NewLogs(js, size, "eks", 1<<20).Open(t.Context(), "demo", "writer"))(t)
		defer log.Close()
		_, err := Journal{log}.Read(t.Context(), 0)
		require.NoError(t, err)

		const silence = 1200 * time.Millisecond // another leader may have appended by then
		time.Sleep(silence)
		setSilence(silence)
		_, err = Journal{log}.Read(t.Context(), 0)
		require.ErrorContains(t, err, "may no longer be the leader")
	})
}

// fullCluster refuses every message before it checks the expected sequence, as a cluster does at its account's limit.
type fullCluster struct{ jetstream.JetStream }

func (fullCluster) Publish(context.Context, string, []byte, ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	const accountLimit = 10002
	return nil, &jetstream.APIError{ErrorCode: accountLimit}
}

func TestJournalAppend_RepeatedOnFullStore(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	open := func(js jetstream.JetStream) Journal {
		logs := kvstore.NewLogs(js, clustersize.Size{}, "eks", 1<<20)
		require.NoError(t, logs.Create(t.Context(), "demo"))
		log := testkit.Must(logs.Open(t.Context(), "demo", "writer"))(t)
		t.Cleanup(log.Close)
		return Journal{log}
	}
	healthy, full := open(js), open(fullCluster{js})
	require.True(t, testkit.Must(healthy.Append(t.Context(), 0, []byte("one")))(t))

	won, err := full.Append(t.Context(), 0, []byte("one"))
	require.NoError(t, err, "a conflict makes the control plane read the record")
	require.False(t, won)
	_, err = full.Append(t.Context(), 1, []byte("two"))
	require.ErrorIs(t, err, store.ErrNoSpace)
}
