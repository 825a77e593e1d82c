package ssm

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestSessionEnder_UnreachableDaemon(t *testing.T) {
	server, _, _ := testkit.StartTestJetStream(t)
	conn, err := messaging.Connect(t.Context(), messaging.Options{InProcess: server, Name: "n1/daemon"})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	nodes := []string{"n2"}
	ender := SessionEnder{
		RPC:   rpc.Endpoint{Conn: conn, Node: "n1"},
		Nodes: func(context.Context) ([]string, error) { return nodes, nil },
	}
	end := func() error { return ender.End(t.Context(), sessionapi.Mark("n2"), "000000000001", "ada-1") }

	assert.ErrorContains(t, end(), "node n2", "a node that is cut off may still run the shell")
	nodes = nil
	assert.NoError(t, end(), "the sessions of a removed node have ended")
}
