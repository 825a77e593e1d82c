package container

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/miekg/dns"

	"github.com/mulgadc/spinifex/providers/machine"
)

const (
	queryTimeout = 3 * time.Second
	// attemptTimeout bounds the wait for one address of a name that has further ones.
	attemptTimeout = 4 * time.Second
)

// DialRemote connects from a running machine to "host:port", as a program in it would: the guest's name servers
// resolve the host, and the packets leave through its interfaces and their security groups. A name that does not exist
// and an address that must not be forwarded to are a *net.AddrError.
func (d *Driver) DialRemote(ctx context.Context, id, address string) (conn net.Conn, err error) {
	status, err := d.set.Want(id, machine.Running)
	if err != nil {
		return nil, err
	}
	g, err := d.load(status)
	if err != nil {
		return nil, err
	}
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, err
	}
	addrs, err := g.resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	for i, addr := range addrs {
		if !isRemote(addr) {
			return nil, &net.AddrError{Addr: addr.String(), Err: "forwarding to loopback and link-local addresses is " +
				"forbidden; for a port of the instance itself, use AWS-StartPortForwardingSession"}
		}
		var dialer net.Dialer
		if i < len(addrs)-1 {
			dialer.Timeout = attemptTimeout
		}
		if conn, err = g.dialIP(ctx, &dialer, "tcp", netip.AddrPortFrom(addr, uint16(port))); err == nil {
			break
		}
	}
	return conn, err
}

// isRemote excludes what AWS's agent refuses to forward to, above all the metadata service with the role's credentials.
func isRemote(addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	return addr.IsGlobalUnicast() && !netip.MustParsePrefix("fd00:ec2::/32").Contains(addr)
}

// resolve returns at least one address. Go's resolver will not do: it reads the host's /etc/hosts and search domains.
func (g *guest) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if addr, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{addr}, nil
	}
	text, err := g.readFile("/etc/resolv.conf")
	if err != nil {
		return nil, fmt.Errorf("resolve %s: %w", host, err)
	}
	config, err := dns.ClientConfigFromReader(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("resolve %s: %w", host, err)
	}
	for _, name := range config.NameList(host) {
		for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
			reply, err := g.query(ctx, config.Servers, new(dns.Msg).SetQuestion(name, kind))
			if err != nil {
				return nil, fmt.Errorf("resolve %s: %w", host, err)
			}
			if addrs := addressesIn(reply); len(addrs) > 0 {
				return addrs, nil
			}
		}
	}
	return nil, &net.AddrError{Addr: host, Err: "the instance's name servers cannot find the host"}
}

func addressesIn(reply *dns.Msg) (addrs []netip.Addr) {
	for _, record := range reply.Answer {
		var ip net.IP
		switch record := record.(type) {
		case *dns.A:
			ip = record.A
		case *dns.AAAA:
			ip = record.AAAA
		}
		if addr, ok := netip.AddrFromSlice(ip); ok {
			addrs = append(addrs, addr.Unmap())
		}
	}
	return addrs
}

// query returns the first definite reply of the guest's name servers.
func (g *guest) query(ctx context.Context, servers []string, question *dns.Msg) (*dns.Msg, error) {
	const maxServers = 3 // as in libc
	question.SetEdns0(dns.DefaultMsgSize, false)
	failure := errors.New("the guest's /etc/resolv.conf has no name server")
	for _, server := range servers[:min(len(servers), maxServers)] {
		addr, err := netip.ParseAddr(server)
		if err != nil {
			continue
		}
		conn, err := g.dialIP(ctx, new(net.Dialer), "udp", netip.AddrPortFrom(addr, 53))
		if err != nil {
			failure = err
			continue
		}
		client := dns.Client{Timeout: queryTimeout}
		reply, _, err := client.ExchangeWithConnContext(ctx, question, &dns.Conn{Conn: conn})
		_ = conn.Close()
		switch {
		case err != nil:
			failure = err
		case reply.Rcode == dns.RcodeSuccess, reply.Rcode == dns.RcodeNameError:
			return reply, nil
		default:
			failure = fmt.Errorf("name server %s returned %s", addr, dns.RcodeToString[reply.Rcode])
		}
	}
	return nil, failure
}
