package awsgw

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"syscall"
)

// httpsPort is the result of opening Options.HTTPS. It is tried once per start: retrying would take the port from a
// web server during its restart.
type httpsPort struct {
	// listener is nil once Run has taken it, and if the main listener serves the port.
	listener net.Listener
	addr     netip.AddrPort
	err      error
}

func openHTTPS(ctx context.Context, address string, main net.Addr) httpsPort {
	if address == "" {
		return httpsPort{}
	}
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", address)
	switch {
	case err == nil:
		return httpsPort{listener: listener, addr: addrPort(listener.Addr())}
	case errors.Is(err, syscall.EADDRINUSE) && secure(main) && hasPort(address, addrPort(main).Port()):
		return httpsPort{addr: addrPort(main)}
	case errors.Is(err, syscall.EADDRINUSE):
		err = fmt.Errorf("%w; stop the program that uses the port, or set awsgw.https_address to a free address, "+
			"such as 127.0.0.2, and restart", err)
	case errors.Is(err, syscall.EACCES):
		err = fmt.Errorf("%w; run the node as root, or allow the port with "+
			"'sudo sysctl net.ipv4.ip_unprivileged_port_start=443' and restart", err)
	default:
		err = fmt.Errorf("%w; set awsgw.https_address to an address of this host and restart", err)
	}
	return httpsPort{err: err}
}

func addrPort(addr net.Addr) netip.AddrPort {
	at := addr.(*net.TCPAddr).AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}

func hasPort(address string, port uint16) bool {
	_, text, _ := net.SplitHostPort(address)
	return text == strconv.Itoa(int(port))
}

// HTTPS returns the address at which Listen has opened Options.HTTPS, or an error that says what to do. Both are zero
// if there is no such option.
func (g *Gateway) HTTPS() (netip.AddrPort, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.https.addr, g.https.err
}

// takeHTTPS hands the listener of Options.HTTPS, if there is one, to Run.
func (g *Gateway) takeHTTPS() []net.Listener {
	g.mu.Lock()
	defer g.mu.Unlock()
	listener := g.https.listener
	if listener == nil {
		return nil
	}
	g.https.listener = nil
	return []net.Listener{g.withTLS(g.room.Listener(listener), g.opts.Names)}
}
