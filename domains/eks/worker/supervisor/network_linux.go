package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/domains/eks/worker"
)

// prepareNetwork makes the node a router for its pods. These settings are all of its own network namespace.
func prepareNetwork() error {
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	for _, addr := range []string{worker.CloudAddress, worker.PodIdentityAddress} {
		local := &netlink.Addr{IPNet: netlink.NewIPNet(net.ParseIP(addr)), Scope: unix.RT_SCOPE_HOST}
		err = errors.Join(err, netlink.AddrReplace(lo, local))
	}
	for name, value := range map[string]string{
		"ip_forward": "1", "conf/all/send_redirects": "0", "conf/" + uplink + "/send_redirects": "0",
		"conf/" + uplink + "/proxy_arp": "1", "neigh/" + uplink + "/proxy_delay": "0",
		"conf/all/rp_filter": "0", "conf/default/rp_filter": "1", // a pod cannot send from another's address
	} {
		err = errors.Join(err, os.WriteFile("/proc/sys/net/ipv4/"+name, []byte(value), 0))
	}
	return err
}

// configureNetwork takes the pods' addresses off the node's interface, and loads the rules.
func configureNetwork(ctx context.Context, c *worker.Config) (mtu int, err error) {
	link, err := netlink.LinkByName(uplink)
	if err != nil {
		return 0, fmt.Errorf("find %s: %w", uplink, err)
	}
	addrs, err := netlink.AddrList(link, netlink.FAMILY_V4)
	for _, addr := range addrs {
		if addr.Flags&unix.IFA_F_SECONDARY != 0 {
			err = errors.Join(err, netlink.AddrDel(link, &addr))
		}
	}
	for _, addr := range c.Addresses[1:] { // or packets for an unused address would go back and forth
		unused := &netlink.Route{Dst: netlink.NewIPNet(addr.AsSlice()), Type: unix.RTN_UNREACHABLE, Priority: 1000}
		err = errors.Join(err, netlink.RouteReplace(unused))
	}
	if err != nil {
		return 0, fmt.Errorf("reserve addresses for pods: %w", err)
	}
	nft := exec.CommandContext(ctx, "nft", "-f", "-")
	nft.Stdin = strings.NewReader(ruleSet(c))
	if out, err := nft.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("nft: %w: %s", err, out)
	}
	return link.Attrs().MTU, nil
}
