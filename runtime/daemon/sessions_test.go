package daemon

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
)

func TestEndSession_UnreachableDaemon(t *testing.T) {
	r := start(t, testConfig(t, "n1"), node.RoleNATS, node.RoleDaemon)
	conn := r.cli()
	nodes := kvstore.Open(conn.JetStream(), messaging.NodesBucket)
	p := &process{cfg: r.cfg, conn: conn, domains: &domains{nodes: nodes}}
	end := func() error { return p.endSession(t.Context(), sessionapi.Mark("n2"), "000000000001", "ada-1") }

	require.NoError(t, cluster.TakeName(t.Context(), nodes, "n2", "machine"))
	assert.ErrorContains(t, end(), "node n2", "a node that is cut off may still run the shell")

	require.NoError(t, cluster.FreeName(t.Context(), nodes, "n2"))
	assert.NoError(t, end(), "the sessions of a removed node have ended")
}
