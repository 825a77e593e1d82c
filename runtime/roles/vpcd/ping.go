package vpcd

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
)

// pingID is the same for all requests, so that they share one entry in connection tracking.
const pingID = 0x5350

// ping reports whether a host replies to an ICMP echo request before ctx ends.
func ping(ctx context.Context, host netip.Addr) bool {
	conn, err := net.DialIP("ip4:icmp", nil, &net.IPAddr{IP: host.AsSlice()})
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	message := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: pingID}}
	request, err := message.Marshal(nil)
	if err != nil {
		return false
	}
	if _, err := conn.Write(request); err != nil {
		return false
	}
	packet := make([]byte, 128)
	for {
		// The socket receives only this host's packets, and a late reply to an earlier request is as good a sign.
		n, _, err := conn.ReadFrom(packet)
		if err != nil {
			return false
		}
		if n > 0 && ipv4.ICMPType(packet[0]) == ipv4.ICMPTypeEchoReply {
			return true
		}
	}
}

// confirmPort is the cluster's default port, which the nodes' firewalls admit. Nothing needs to listen on it.
const confirmPort = 6222

// mayBeReachable returns false only if a TCP connection to a host times out or finds no way there. A refusal comes from
// its kernel, and a local failure proves nothing.
func mayBeReachable(ctx context.Context, host netip.Addr) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", netip.AddrPortFrom(host, confirmPort).String())
	if err == nil {
		_ = conn.Close() // nothing was sent
		return true
	}
	return !os.IsTimeout(err) && !errors.Is(err, syscall.EHOSTUNREACH) && !errors.Is(err, syscall.ENETUNREACH)
}
