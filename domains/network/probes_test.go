package network

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

func TestProbes_MoveNATGateway(t *testing.T) {
	for name, tc := range map[string]struct {
		respondsBefore, respondsAfter bool
		confirms, storeOutage         bool
		wait                          time.Duration
		want                          string
	}{
		"power loss":          {respondsBefore: true, wait: 5 * time.Second, want: "n2"},
		"restart of vpcd":     {respondsBefore: true, respondsAfter: true, wait: 20 * time.Second, want: "n1"},
		"new firewall":        {respondsBefore: true, confirms: true, wait: 20 * time.Second, want: "n1"},
		"firewall":            {wait: 20 * time.Second, want: "n1"},
		"the prober's outage": {respondsBefore: true, storeOutage: true, wait: 10 * time.Second, want: "n1"},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				c := newCloud(t)
				_, _, stop := c.host("n1", 1, netdriver.CapForwarding, netdriver.CapInternet)
				_, two, _ := c.host("n2", 2, netdriver.CapForwarding, netdriver.CapInternet)
				var responds atomic.Bool
				responds.Store(tc.respondsBefore)
				c.background(func(ctx context.Context) error {
					return two.RunProbes(ctx, Probes{
						Ping:    func(context.Context, netip.Addr) bool { return responds.Load() },
						Confirm: func(context.Context, netip.Addr) bool { return tc.confirms },
					})
				})
				time.Sleep(time.Second)
				c.change(vpcRecords()) // the NAT gateway goes to n1
				time.Sleep(beatEvery)

				stop()
				responds.Store(tc.respondsAfter)
				if tc.storeOutage {
					c.wire.setCut(t, true)
					time.Sleep(10 * time.Second)
					require.Empty(t, two.lostHosts())
					c.wire.setCut(t, false)
					responds.Store(true)
				}
				time.Sleep(tc.wait)
				o, err := readPlacement(t.Context(), c.bucket(networkapi.Bucket))
				require.NoError(t, err)
				require.Equal(t, tc.want, o.placed["nat-1"])
			})
		})
	}
}

func TestProbedHost_StillWrites(t *testing.T) {
	host := probedHost{responds: true}.miss(7).miss(7)
	require.Equal(t, 2, host.missed)
	require.Zero(t, host.miss(8), "its probes count again only after one has succeeded")
}
