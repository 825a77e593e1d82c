package vpcd

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/none"
)

// OpenDriver opens the driver that the configuration names. With "auto" that is the one that works here: without
// the privileges for networks, or while another process of this machine makes them, it is "none".
func OpenDriver(cfg *config.Config, log *slog.Logger) (netdriver.Driver, error) {
	if cfg.Network.Driver == config.NetworkNone {
		return none.Driver{}, nil
	}
	open := openLinux
	if cfg.Network.Driver == config.NetworkOVN {
		open = openOVN
	}
	driver, err := open(cfg, log)
	if err == nil {
		return driver, nil
	}
	if cfg.Network.Driver == config.NetworkAuto {
		log.Warn("cannot create networks in this process: the VPC API works, but no traffic flows", "network_driver",
			"none", "error", err)
		return none.Driver{}, nil
	}
	return nil, fmt.Errorf("network.driver = %q: %w", cfg.Network.Driver, err)
}

// Capabilities are what the driver that the configuration names can do on a machine like this one: what counts until the cloud's
// nodes have said what they can do indeed.
func Capabilities(cfg *config.Config) netdriver.Capabilities {
	switch cfg.Network.Driver {
	case config.NetworkNone:
		return nil
	case config.NetworkOVN:
		return ovnCapabilities(cfg)
	}
	return linuxCapabilities()
}

// Underlay returns the host's address for traffic between hosts: the configured one, else that of the default route,
// else the loopback's, which does for one host.
func Underlay(cfg *config.Config) (netip.Addr, error) {
	if cfg.Network.Underlay.IsValid() {
		return cfg.Network.Underlay, nil
	}
	conn, err := net.Dial("udp4", "192.0.2.1:9") // asks for a route and sends nothing
	if err != nil {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1}), nil
	}
	local, ok := conn.LocalAddr().(*net.UDPAddr)
	if err := conn.Close(); err != nil || !ok {
		return netip.Addr{}, errors.Join(errors.New("cannot determine the host's address; set network.underlay"), err)
	}
	return local.AddrPort().Addr().Unmap(), nil
}

// IPv6 returns the host's global IPv6 addresses, ordered.
func IPv6() []netip.Addr {
	found, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	var out []netip.Addr
	for _, a := range found {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Is6() && p.Addr().IsGlobalUnicast() {
			out = append(out, p.Addr())
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}
