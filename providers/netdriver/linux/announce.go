//go:build linux

package linux

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/icmp"
	ipv6icmp "golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// Announce implements netdriver.Announcer.
func (d *Driver) Announce() error {
	addresses := d.proxied()
	if len(addresses) == 0 {
		return nil
	}
	return d.host.announce(d.opts.Uplink, addresses...)
}

// proxied returns the public addresses that the driver has added to the uplink.
func (d *Driver) proxied() (addresses []netip.Addr) {
	prefix := d.opts.Uplink + " proxy "
	for k := range d.have {
		if text, ok := strings.CutPrefix(k.name, prefix); ok && k.vpc == "" && k.kind == kindNeigh {
			addresses = append(addresses, netip.MustParseAddr(text)) // neigh.name has written it
		}
	}
	return addresses
}

// lostUplinkItems reports whether the kernel has deleted what the driver added to the uplink: its proxy entries when
// it loses its carrier, and its routes too when it is set down. They are restored from the store, as an address may
// have moved since.
func (d *Driver) lostUplinkItems() bool {
	if d.opts.Uplink == "" || d.have == nil {
		return false
	}
	uplink, err := d.host.nl.LinkByName(d.opts.Uplink)
	if err != nil {
		return true // the plan reports it
	}
	if uplink.Attrs().Flags&net.FlagUp == 0 {
		return false // a repair would fail, and its backoff would outlast the link's return
	}
	return d.lostProxies(uplink.Attrs().Index) || d.lostUplinkRoutes(uplink.Attrs().Index)
}

func (d *Driver) lostProxies(uplink int) bool {
	addresses := d.proxied()
	if len(addresses) == 0 {
		return false
	}
	present := map[netip.Addr]bool{}
	for _, f := range d.opts.machine() {
		entries, err := d.host.nl.NeighProxyList(uplink, f.netlink())
		if err != nil {
			return true
		}
		for _, entry := range entries {
			address, _ := netip.AddrFromSlice(entry.IP) // an invalid one matches nothing
			present[address.Unmap()] = true
		}
	}
	return slices.ContainsFunc(addresses, func(address netip.Addr) bool { return !present[address] })
}

func (d *Driver) lostUplinkRoutes(uplink int) bool {
	present := state{}
	for _, f := range d.opts.machine() {
		if err := observeRoutes(d.host, "", f, map[int]string{uplink: d.opts.Uplink}, present); err != nil {
			return true
		}
	}
	onUplink := route{dev: d.opts.Uplink}.spec()
	for k, it := range d.have {
		if k.vpc == "" && k.kind == kindRoute && it.spec == onUplink && present[k].spec != onUplink {
			return true
		}
	}
	return false
}

// announce tells the neighbours of a device that addresses are here now: those who knew them elsewhere send to the old
// host otherwise until their entry expires.
func (s *space) announce(device string, addresses ...netip.Addr) error {
	l, err := s.nl.LinkByName(device)
	if err != nil {
		return err
	}
	mac := l.Attrs().HardwareAddr
	if len(mac) != 6 {
		return nil // no Ethernet, no neighbours
	}
	return s.do(func() error {
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		for _, a := range addresses {
			frame, err := announcement(mac, a)
			if err != nil {
				return err
			}
			to := unix.SockaddrLinklayer{Ifindex: l.Attrs().Index, Halen: 6}
			copy(to.Addr[:], frame[:6])
			if err := unix.Sendto(fd, frame, 0, &to); err != nil {
				return err
			}
		}
		return nil
	})
}

// announcement is a gratuitous ARP request (who has a? a has mac), or for IPv6 an unsolicited neighbour advertisement.
func announcement(mac net.HardwareAddr, a netip.Addr) ([]byte, error) {
	if a.Is6() {
		return advertisement(mac, a)
	}
	ip := a.AsSlice()
	frame := []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	frame = append(frame, mac...)
	for _, word := range []uint16{unix.ETH_P_ARP, 1, unix.ETH_P_IP, 6<<8 | 4, 1} {
		frame = binary.BigEndian.AppendUint16(frame, word)
	}
	frame = append(append(frame, mac...), ip...)
	return append(append(frame, 0, 0, 0, 0, 0, 0), ip...), nil
}

// advertisement is the one of RFC 4861, to all nodes, which overrides what they know of a.
func advertisement(mac net.HardwareAddr, a netip.Addr) ([]byte, error) {
	const override = 0x20
	allNodes := netip.MustParseAddr("ff02::1").AsSlice()
	body := append([]byte{override, 0, 0, 0}, a.AsSlice()...)
	body = append(append(body, 2, 1), mac...) // the option "target link-layer address", 1 times 8 octets
	message := icmp.Message{Type: ipv6icmp.ICMPTypeNeighborAdvertisement, Body: &icmp.RawBody{Data: body}}
	payload, err := message.Marshal(icmp.IPv6PseudoHeader(a.AsSlice(), allNodes))
	if err != nil {
		return nil, err
	}
	frame := append([]byte{0x33, 0x33, 0, 0, 0, 1}, mac...)
	frame = binary.BigEndian.AppendUint16(frame, unix.ETH_P_IPV6)
	frame = append(frame, 0x60, 0, 0, 0, 0, byte(len(payload)), unix.IPPROTO_ICMPV6, 255)
	return append(append(append(frame, a.AsSlice()...), allNodes...), payload...), nil
}
