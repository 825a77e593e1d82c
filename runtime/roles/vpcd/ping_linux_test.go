package vpcd

import (
	"context"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

func TestProbes_TellAFilteredPingFromALostHost(t *testing.T) {
	fabric := netlab.NewFabric(t)
	prober, probed := fabric.Connect("prober", "10.9.0.1/24"), fabric.Connect("probed", "10.9.0.2/24")
	try := func(probe func(context.Context, netip.Addr) bool, timeout time.Duration) (responds bool) {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		prober.Do(func() error {
			responds = probe(ctx, netip.MustParseAddr("10.9.0.2"))
			return nil
		})
		return responds
	}
	const long, short = 30 * time.Second, 200 * time.Millisecond
	assert.True(t, try(ping, long))

	probed.Do(func() error { return os.WriteFile("/proc/sys/net/ipv4/icmp_echo_ignore_all", []byte("1"), 0) })
	assert.False(t, try(ping, short))
	assert.True(t, try(mayBeReachable, long), "the kernel refuses the connection")

	probed.SetLink(netlab.Uplink, false)
	assert.False(t, try(mayBeReachable, short))
}
