package sandbox

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// The containers' end of the link to the host's process, named as on ECS. ECS's address for it is taken: S3's gateway
// endpoints answer there.
const (
	linkDevice = "ecs-eth0"
	linkAddr   = "169.254.170.3"
)

func loopbackUp() error {
	return netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}})
}

// Link is a private cable between a network namespace and this process. The near end is in a namespace of its own, so
// its ports are not taken from the containers, and it leads nowhere else. It vanishes with this process.
type Link struct {
	near *Namespace
	addr netip.Addr
}

// Link lets the namespace's processes reach this one at an IPv4 address. It replaces an earlier Link.
func (n *Namespace) Link(addr netip.Addr) (*Link, error) {
	near, err := New(Network)
	if err != nil {
		return nil, err
	}
	far := netip.MustParseAddr(linkAddr)
	err = n.InNetwork(func() error {
		if old, err := netlink.LinkByName(linkDevice); err == nil {
			_ = netlink.LinkDel(old) // the kernel may be removing it too
		}
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.NumRxQueues, attrs.NumTxQueues = linkDevice, 1, 1
		pair := &netlink.Veth{LinkAttrs: attrs, PeerName: linkDevice, PeerNamespace: netlink.NsFd(near.file.Fd())}
		if err := netlink.LinkAdd(pair); err != nil {
			return err
		}
		return configureEnd(far, addr)
	})
	if err == nil {
		err = near.InNetwork(func() error { return configureEnd(addr, far) })
	}
	if err != nil {
		near.Close()
		return nil, fmt.Errorf("link %s: %w", addr, err)
	}
	return &Link{near, addr}, nil
}

func configureEnd(own, peer netip.Addr) error {
	link, err := netlink.LinkByName(linkDevice)
	if err != nil {
		return err
	}
	addr := &netlink.Addr{
		IPNet: netlink.NewIPNet(own.AsSlice()), Peer: netlink.NewIPNet(peer.AsSlice()), Scope: unix.RT_SCOPE_LINK,
	}
	return errors.Join(netlink.AddrAdd(link, addr), netlink.LinkSetUp(link))
}

// Listen accepts the containers' TCP connections to a port of the Link's address.
func (l *Link) Listen(port uint16) (listener net.Listener, err error) {
	err = l.near.InNetwork(func() (err error) {
		listener, err = net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(netip.AddrPortFrom(l.addr, port)))
		return err
	})
	return listener, err
}

// Dial connects to a port of the containers. It does not reach servers that listen on loopback only.
func (l *Link) Dial(ctx context.Context, network string, port int) (conn net.Conn, err error) {
	err = l.near.InNetwork(func() (err error) { // one literal address is dialled on the calling thread
		conn, err = new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(linkAddr, fmt.Sprint(port)))
		return err
	})
	return conn, err
}

// Close removes the Link once its sockets are closed. It accepts nil.
func (l *Link) Close() {
	if l != nil {
		l.near.Close()
	}
}

// Interface is a network device with its addresses, without the link-local ones.
type Interface struct {
	MAC        string
	IPv4, IPv6 []netip.Prefix
}

// Interface describes a device of a network namespace.
func (n *Namespace) Interface(name string) (out Interface, err error) {
	err = n.InNetwork(func() error {
		device, err := net.InterfaceByName(name)
		if err != nil {
			return err
		}
		out.MAC = device.HardwareAddr.String()
		addrs, err := device.Addrs()
		for _, addr := range addrs {
			switch p, _ := netip.ParsePrefix(addr.String()); {
			case !p.Addr().IsGlobalUnicast():
			case p.Addr().Is4():
				out.IPv4 = append(out.IPv4, p)
			default:
				out.IPv6 = append(out.IPv6, p)
			}
		}
		return err
	})
	return out, err
}
