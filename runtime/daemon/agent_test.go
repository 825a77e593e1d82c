package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/node"
)

func TestAnAgentReportsForItsOwnNodeAndPlacesNothing(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, "n1"), node.RoleNATS, node.RoleDaemon)
	conn := roleConn(t, r, node.RoleAgent)
	bucket := kvstore.Open(testkit.NewJetStream(t, conn), machinesapi.Bucket)
	_, err := bucket.KV(t.Context())
	require.NoError(t, err)
	refused := []string{"cloud.machine.a", "cloud.outage.n2", "node-n2.report.a", "node-n2.heartbeat.agent"}
	for _, key := range refused {
		require.NoError(t, conn.Publish("$KV."+machinesapi.Bucket+"."+key, []byte("{}")))
	}
	_, err = bucket.Put(t.Context(), "node-n1.report.a", []byte("{}")) // after the others, on the same connection
	require.NoError(t, err)
	for _, key := range refused {
		_, err := bucket.Get(t.Context(), key)
		require.ErrorIs(t, err, kvstore.ErrNotFound, key)
	}
}
