package ecr

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestOpen_LeaderMayBeDeposed(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, conn, direct := testkit.StartTestJetStream(t)
		_, err := kvstore.Open(direct, Bucket).KV(t.Context())
		require.NoError(t, err)
		js, setSilence := testkit.SilentLeader(t, conn)
		s := New(domainapi.Host{Bucket: func(name string) *kvstore.Bucket { return kvstore.Open(js, name) }}, nil)

		setSilence(1200 * time.Millisecond) // another leader may have moved a tag by then
		_, err = s.open(t.Context(), alice, "web", nil)
		require.ErrorIs(t, err, kvsync.ErrUnavailable)
	})
}
