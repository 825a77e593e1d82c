package daemon

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/runtime/node"
)

func TestTenantStreams_OnlyTheGatewayAppends(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, "n1"), node.RoleNATS, node.RoleDaemon)
	gateway := roleConn(t, r, node.RoleAWSGW)
	gatewayJS, err := jetstream.New(gateway)
	require.NoError(t, err)
	dns := roleConn(t, r, node.RoleDNS)

	for _, config := range []streamlog.Config{events.StreamConfig(), metrics.StreamConfig()} {
		// The stream does not exist yet, so a daemon must create it for the gateway.
		log := streamlog.New(gatewayJS, clustersize.Size{}, config)
		require.NoError(t, log.Append(t.Context(), "000000000001", "id", []byte(`"from the gateway"`)))

		require.NoError(t, dns.Publish(config.Subject+"000000000001", []byte(`"from DNS"`)))
		require.NoError(t, dns.Flush())
		require.NoError(t, log.Append(t.Context(), "000000000001", "last", []byte(`"from the gateway"`)))
		for _, link := range rights("n1", node.RoleAWSGW).Ask {
			assert.NotRegexp(t, `(MSG\.GET|CONSUMER\.CREATE)\.`+config.Stream, link.Own, "the gateway cannot read")
		}

		var stored []string
		log = streamlog.New(r.cli().JetStream(), clustersize.Size{}, config)
		for m, err := range streamlog.Read[string](t.Context(), log, streamlog.Query{}) {
			require.NoError(t, err)
			stored = append(stored, m.Value)
		}
		assert.Equal(t, []string{"from the gateway", "from the gateway"}, stored)
	}
}
