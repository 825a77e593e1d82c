package supervisor

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestOutages_Scan(t *testing.T) {
	address := func(n byte) netip.AddrPort { return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, n}), 80) }
	group := dataplane.Group{}
	for n := range byte(4) {
		group.Targets = append(group.Targets, dataplane.Target{Address: address(n)})
	}
	config := &dataplane.Config{Groups: []dataplane.Group{group}}
	sockets := []socket{
		{remote: address(0), state: tcpSynSent, retransmits: 1},
		{remote: address(1), state: tcpEstablished, retransmits: stalledAfter},
		{remote: address(2), state: tcpEstablished, retransmits: stalledAfter}, // it answers the probe
		{remote: address(3), state: tcpEstablished, retransmits: 1},
		{remote: address(9), state: tcpEstablished, retransmits: 9}, // a client
	}
	alive := address(2)
	o := newOutages(slog.New(slog.DiscardHandler))
	o.sockets = func() ([]socket, error) { return sockets, nil }
	o.reaches = func(_ context.Context, a netip.AddrPort) bool { return a == alive }
	o.scan(t.Context(), config)
	assert.Equal(t, dataplane.Outages{address(0): dataplane.Unreachable, address(1): dataplane.Stalled}, o.current())
	assert.Len(t, o.changed, 1)

	sockets = nil
	alive = address(1)
	o.scan(t.Context(), config)
	assert.Equal(t, dataplane.Outages{address(0): dataplane.Unreachable}, o.current())
}

func TestOutages_FullListenQueueKeepsConnections(t *testing.T) {
	const table = `sl local_address rem_address st tx_queue rx_queue tr tm->when retrnsmt uid timeout inode
		0: 0100007F:A001 01000001:0050 01 00000040:00000000 01:00000010 00000003 0 0 101
		1: 0100007F:A002 01000001:0050 01 00000000:00000000 02:00000010 00000000 0 %d 102`
	target := netip.MustParseAddrPort("1.0.0.1:80")
	config := &dataplane.Config{Groups: []dataplane.Group{{Targets: []dataplane.Target{{Address: target}}}}}
	unansweredProbes := 0
	o := newOutages(slog.New(slog.DiscardHandler))
	o.sockets = func() ([]socket, error) { return parseSockets(fmt.Sprintf(table, unansweredProbes)), nil }
	o.reaches = func(context.Context, netip.AddrPort) bool { return false }
	o.scan(t.Context(), config)
	assert.Equal(t, dataplane.Outages{target: dataplane.Unreachable}, o.current(), "it still works on a request")

	unansweredProbes = 1
	o.scan(t.Context(), config)
	assert.Equal(t, dataplane.Outages{target: dataplane.Stalled}, o.current())
}

func TestOutages_TargetGetsNoRequests(t *testing.T) {
	t.Parallel()
	l := newRetryLab(t, dataplane.Group{}, 2)
	health := dataplane.Health{}
	for _, target := range l.targets {
		l.listen(target)
		health[target.ID] = elbv2api.Health{State: elbv2api.Healthy}
	}
	l.register(l.targets)
	responses := func(outages dataplane.Outages) []string {
		env := dataplane.Environment{Dir: l.proxy.dir, Connections: 100, Outages: outages}
		require.NoError(t, l.proxy.apply(t.Context(), dataplane.Render(l.config, health, env)))
		return []string{l.getFrom(0), l.getFrom(0)}
	}
	outages := dataplane.Outages{l.targets[0].Address: dataplane.Stalled}
	assert.Equal(t, []string{"200 t1", "200 t1"}, responses(outages))
	outages[l.targets[1].Address] = dataplane.Unreachable
	assert.ElementsMatch(t, []string{"200 t0", "200 t1"}, responses(outages), "the last target is never taken out")
	assert.Zero(t, l.proxy.earlier[dataplane.Reloads])
}

func TestHasClients(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.2:0")
	require.NoError(t, err)
	defer listener.Close()
	own := netip.MustParseAddrPort(listener.Addr().String())
	config := &dataplane.Config{
		Addresses: []netip.Addr{own.Addr()}, Listeners: []dataplane.Listener{{Port: int32(own.Port())}},
	}
	expect := func(want bool) {
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			sockets, err := readSockets()
			require.NoError(t, err)
			return hasClients(config, sockets) == want, "the sockets differ"
		})
	}
	expect(false)
	client, err := net.Dial("tcp", own.String())
	require.NoError(t, err)
	defer client.Close()
	accepted, err := listener.Accept()
	require.NoError(t, err)
	expect(true)
	require.NoError(t, accepted.Close())
	expect(false)
	assert.Regexp(t, `^\d+$`, retransmittedSegments())
}
