package netadmin

import (
	"log/slog"
	"net/netip"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

func TestNetworkHosts_RemovedNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		ctx := t.Context()
		nodes := kvstore.Open(js, messaging.NodesBucket)
		store := kvstore.NewStore[networkapi.Host](kvstore.Open(js, networkapi.Bucket), networkapi.Version)
		for _, name := range []string{"n1", "n2"} {
			host := &networkapi.Host{Node: name, Underlay: netip.MustParseAddr("192.0.2." + name[1:])}
			_, err := store.Create(ctx, networkapi.Key(networkapi.KindHost, name), host)
			require.NoError(t, err)
			require.NoError(t, cluster.TakeName(ctx, nodes, name, "id of "+name))
		}
		require.NoError(t, cluster.FreeName(ctx, nodes, "n2"))

		hosts, err := NewNetworks(connectInProcess(t, srv), slog.New(slog.DiscardHandler)).Hosts(ctx)
		require.NoError(t, err)
		require.Len(t, hosts, 1)
		require.Equal(t, "n1", hosts[0].Node)
	})
}

func connectInProcess(t *testing.T, srv *server.Server) *messaging.Conn {
	t.Helper()
	conn, err := messaging.Connect(t.Context(), messaging.Options{Name: "n1/daemon", InProcess: srv})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return conn
}
