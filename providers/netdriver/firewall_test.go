//go:build linux

package netdriver_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/linux"
)

// sh runs a script in the host's network namespace and returns its output.
func (h *host) sh(t *testing.T, script string) string {
	t.Helper()
	var out []byte
	var err error
	h.Do(func() error {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Env = append(os.Environ(), "PATH=/usr/sbin:/usr/bin:/sbin:/bin")
		out, err = cmd.CombinedOutput()
		return nil
	})
	require.NoError(t, err, "%s: %s", script, out)
	return string(out)
}

func (h *host) keep(t *testing.T) (damaged bool) {
	return h.driver.(netdriver.HostKeeper).KeepHost(t.Context())
}

func (h *host) setForwarding(t *testing.T, value int) {
	h.sh(t, fmt.Sprintf("cd /proc/sys/net; echo %d >ipv4/ip_forward; echo %[1]d >ipv6/conf/all/forwarding", value))
}

// publicGuests has a1 on the first host with public addresses, and a2 on the last host behind a NAT gateway.
func (l *lab) publicGuests() {
	m := &model{a: twoSubnets("a", 1), b: twoSubnets("b", 2), c: twoSubnets("c", 3), hosts: l.hosts}
	port(m.a, "a1", "s1", l.hosts[0], "10.1.1.11")
	port(m.a, "a2", "s2", l.hosts[len(l.hosts)-1], "10.1.2.12")
	m.internet(m.a, 1)
	m.public("a1", 11)
	m.nat(1)
	m.six()
	m.gateway6(1)
	l.converge(m.a)
	l.plug()
}

func (l *lab) guestsReachOutside() {
	l.t.Helper()
	l.reaches("eni-a1", ping(outside))
	l.reaches("eni-a1", ping(outside6))
	l.reaches("eni-a2", ping(outside))
}

func ping(to string) netlab.Probe { return netlab.Probe{Protocol: "icmp", To: to} }

func (l *lab) answers(from *netlab.Space, to ...string) {
	l.t.Helper()
	for _, address := range to {
		_, err := from.Asks(ping(address))
		require.NoError(l.t, err)
	}
}

// The addresses of a machine in another network of the first host.
const (
	behind4 = "192.0.2.2"
	behind6 = "2001:db8:77::2"
)

// secondNetwork gives the first host another network, to which the internet's host sends through it.
func (l *lab) secondNetwork(device string) {
	h, far := l.hosts[0], netlab.NewSpace(l.t, "behind")
	h.Cable("cable", far, "eth0")
	require.NoError(l.t, h.NL().LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: device}}))
	h.sh(l.t, "ip link set cable master "+device+"; ip link set "+device+" up")
	h.AddAddr(device, "192.0.2.1/24")
	h.AddAddr(device, "2001:db8:77::1/64")
	far.AddAddr("eth0", behind4+"/24")
	far.AddAddr("eth0", behind6+"/64")
	far.AddRoute("eth0", "0.0.0.0/0", "192.0.2.1")
	far.AddRoute("eth0", "::/0", "2001:db8:77::1")
	l.internet.AddRoute(netlab.Uplink, "192.0.2.0/24", h.underlay.String())
	l.internet.AddRoute(netlab.Uplink, "2001:db8:77::/64", h.ipv6.String())
}

func TestHostFirewall_DefaultDrop(t *testing.T) {
	for variant, uplink := range map[string]string{"nft": netlab.Uplink, "legacy": ""} {
		t.Run(variant, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, linuxSiteWith(func(o *linux.Options) { o.Uplink = uplink }), 2)
			iptables := func(h *host, commands ...string) (out string) {
				for _, command := range commands {
					out += h.sh(t, fmt.Sprintf("for p in iptables ip6tables; do $p-%s -w %s; done", variant, command))
				}
				return out
			}
			deny := []string{
				"-P FORWARD DROP", "-P INPUT DROP", "-A INPUT -p ipv6-icmp -j ACCEPT",
			}
			first, second := l.hosts[0], l.hosts[1]
			iptables(first, deny...)
			before := iptables(first, "-S")
			l.publicGuests()
			l.guestsReachOutside()

			iptables(second, deny...) // a firewall that starts after the driver
			iptables(first, "-F", "-X", deny[2])
			l.silent("eni-a1", ping(outside))
			assert.False(t, first.keep(t))
			assert.False(t, second.keep(t))
			l.guestsReachOutside()
			if uplink != "" {
				l.answers(l.internet, "198.51.100.11", "2001:db8:10a:1::11")
			}

			l.secondNetwork("docker0")
			first.keep(t)
			l.silent("eni-a1", ping(behind4)) // Docker relies on the policy to protect its containers
			first.sh(t, "iptables-"+variant+" -w -A FORWARD -d "+outside+" -j DROP")
			first.keep(t)
			l.silent("eni-a1", ping(outside)) // the operator's rules come first
			first.sh(t, "iptables-"+variant+" -w -D FORWARD -d "+outside+" -j DROP")

			l.converge()
			assert.Equal(t, before, iptables(first, "-S"))
		})
	}
}

func TestHostForwarding_OnlyForGuests(t *testing.T) {
	t.Parallel()
	l := newLab(t, linuxSite(), 1)
	h := l.hosts[0]
	h.setForwarding(t, 0)
	l.secondNetwork("storage")
	l.publicGuests()
	noRouting := func() {
		t.Helper()
		assert.False(t, l.internet.Hears(ping(behind4)))
		assert.False(t, l.internet.Hears(ping(behind6)))
	}
	l.guestsReachOutside()
	l.answers(h.Space, behind4, behind6)
	noRouting()

	h.sh(t, "nft flush ruleset")
	assert.True(t, h.keep(t), "the host's table is gone")
	noRouting()
	h.start(t)
	l.converge(l.vpcs...)
	assert.False(t, h.keep(t))
	noRouting()

	h.setForwarding(t, 1) // as Docker does when it starts
	h.keep(t)
	l.answers(l.internet, behind4, behind6)
	l.converge()
	l.answers(l.internet, behind4, behind6)
}

func TestKeepHost_PublicAddressesAfterALinkFlap(t *testing.T) {
	t.Parallel()
	l := newLab(t, linuxSite(), 1)
	h := l.hosts[0]
	l.publicGuests()
	const proxies = "(ip -4 neigh show proxy; ip -6 neigh show proxy) | sort"
	before := h.sh(t, proxies)
	require.Contains(t, before, "198.51.100.11")
	assert.False(t, h.keep(t))

	h.SetLink(netlab.Uplink, false)
	assert.False(t, h.keep(t), "nothing can be added to a link that is down")
	h.SetLink(netlab.Uplink, true)
	require.Empty(t, h.sh(t, proxies))
	assert.True(t, h.keep(t))
	h.converge(t, l.vpcs, netdriver.PlanOptions{Observe: true, Prune: true})
	assert.Equal(t, before, h.sh(t, proxies))
	assert.False(t, h.keep(t))
	l.answers(l.internet, "198.51.100.11")

	// A host without public addresses has only its routes to lose.
	h.sh(t, "ip route flush dev "+netlab.Uplink+" scope link")
	assert.True(t, h.keep(t))
	h.converge(t, l.vpcs, netdriver.PlanOptions{Observe: true, Prune: true})
	assert.False(t, h.keep(t))
}

func TestHostForwarding_RestoredWithoutVPCs(t *testing.T) {
	t.Parallel()
	l := newLab(t, linuxSite(), 1)
	h := l.hosts[0]
	h.setForwarding(t, 0)
	l.publicGuests()
	h.start(t)
	l.converge()
	values := h.sh(t, "cd /proc/sys/net; cat ipv4/ip_forward ipv6/conf/all/forwarding ipv4/conf/all/accept_redirects")
	assert.Equal(t, []string{"0", "0", "0"}, strings.Fields(values))
	assert.Empty(t, h.sh(t, "nft list tables"))
}

func TestHostForwarding_RouterKeepsRouting(t *testing.T) {
	t.Parallel()
	l := newLab(t, linuxSite(), 1)
	l.hosts[0].setForwarding(t, 1)
	l.secondNetwork("storage")
	l.publicGuests()
	l.guestsReachOutside()
	l.answers(l.internet, behind4, behind6)
}

func TestHostForwarding_BridgeKeepsBridging(t *testing.T) {
	t.Parallel()
	l := newLab(t, linuxSite(), 1)
	h := l.hosts[0]
	h.setForwarding(t, 0)
	l.secondNetwork("br0")
	other := netlab.NewSpace(t, "other")
	h.Cable("other", other, "eth0")
	h.sh(t, "ip link set other master br0")
	other.AddAddr("eth0", "192.0.2.3/24")
	l.publicGuests()
	l.answers(other, behind4)
}
