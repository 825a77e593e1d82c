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
	"github.com/mulgadc/spinifex/foundation/state/replog"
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

// fullCluster refuses every message before it checks the expected sequence, as a cluster does at a storage limit.
type fullCluster struct {
	jetstream.JetStream
	refusal error
}

func (c fullCluster) Publish(context.Context, string, []byte, ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	return nil, c.refusal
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
	const accountLimit, storeFailed = 10002, 10077
	healthy := open(js)
	full := open(fullCluster{js, &jetstream.APIError{ErrorCode: storeFailed, Description: "maximum bytes exceeded"}})
	require.True(t, testkit.Must(healthy.Append(t.Context(), 0, []byte("one")))(t))

	won, err := full.Append(t.Context(), 0, []byte("one"))
	require.NoError(t, err, "a conflict makes the control plane read the record")
	require.False(t, won)
	_, err = full.Append(t.Context(), 1, []byte("two"))
	require.ErrorIs(t, err, store.ErrNoSpace)

	_, err = open(fullCluster{js, &jetstream.APIError{ErrorCode: accountLimit}}).Append(t.Context(), 1, []byte("two"))
	require.Error(t, err)
	require.NotErrorIs(t, err, store.ErrNoSpace, "the control plane waits for the operator to raise the limit")
	require.NotErrorIs(t, err, kvstore.ErrFull)

	_, err = open(fullCluster{js, replog.ErrLeaderFull}).Append(t.Context(), 1, []byte("two"))
	require.Error(t, err)
	require.NotErrorIs(t, err, store.ErrNoSpace, "the leader's successor may still store the record")
}
