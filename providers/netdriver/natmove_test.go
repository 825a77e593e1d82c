//go:build linux

package netdriver_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// Without a reset, a client would wait for its own timeout on each connection that it has kept open.
func TestMovedNATGatewayResetsOldConnections(t *testing.T) {
	for _, target := range []string{outside, outside64} {
		for _, to := range []int{2, 3} { // the guest is on the third host
			t.Run(fmt.Sprint(target, "/host", to), func(t *testing.T) {
				l := newLab(t, linuxSite(), 3)
				place := func(host int) {
					m := l.model()
					if target == outside64 {
						m.six()
						m.nat64(host)
					} else {
						m.internet(m.a, 1)
						m.nat(host)
					}
					l.converge(m.vpcs()...)
				}
				place(1)
				l.plug()
				probe := netlab.Probe{Protocol: "tcp", To: target, Port: 80}
				conn, err := l.guests["eni-a3"].Dial(probe)
				require.NoError(t, err)
				defer conn.Close()
				_, err = conn.Ask(10 * time.Second)
				require.NoError(t, err)

				place(to)
				_, err = conn.Ask(10 * time.Second)
				require.ErrorIs(t, err, syscall.ECONNRESET)
				counters, err := l.hosts[to-1].driver.(netdriver.NATMeter).MeasureNAT("nat-1")
				require.NoError(t, err)
				require.Zero(t, counters.Attempts, "an old connection is no attempt to open one")
				for _, h := range l.hosts {
					require.Empty(t, h.converge(t, l.vpcs, netdriver.PlanOptions{Observe: true, Prune: true}), h.Name)
				}
			})
		}
	}
}
