package container

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/machine"
)

// Dial implements machine.Dialer.
func (d *Driver) Dial(ctx context.Context, id, network, address string) (net.Conn, error) {
	status, err := d.set.Want(id, machine.Running)
	if err != nil {
		return nil, err
	}
	g, err := d.load(status)
	if err != nil {
		return nil, err
	}
	if network == "unix" && path.IsAbs(address) {
		return g.dialUnix(ctx, address)
	}
	if to, err := netip.ParseAddrPort(address); network == "tcp" && err == nil && to.Addr().IsLoopback() {
		return g.dialIP(ctx, new(net.Dialer), "tcp", to)
	}
	return nil,
		fmt.Errorf("%.20s address %.200q is %w: expected tcp with 127.0.0.1:PORT, or unix with an absolute path",
			network, address, machine.ErrUnsupported)
}

// Listen implements machine.Listener.
func (d *Driver) Listen(ctx context.Context, id, address string) (listener net.Listener, err error) {
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		reached := c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1) })
		return errors.Join(reached, err)
	}}
	err = d.running(id, "listen in", func(g *guest) error {
		return g.inNetwork(func() (err error) {
			listener, err = config.Listen(ctx, "tcp4", address)
			return err
		})
	})
	return listener, err
}

// inNetwork runs do on a thread in the guest's network namespace.
func (g *guest) inNetwork(do func() error) error {
	namespace, err := g.openProc("ns/net")
	if err != nil {
		return err
	}
	defer func() { _ = namespace.Close() }()
	return onThread(func() error {
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return do()
	})
}

func (g *guest) dialIP(ctx context.Context, dialer *net.Dialer, network string,
	to netip.AddrPort) (conn net.Conn, err error) {
	err = g.inNetwork(func() (err error) {
		conn, err = dialer.DialContext(ctx, network, to.String()) // one literal address: on this thread
		return err
	})
	return conn, err
}

// dialUnix resolves the path within the guest's root, so that none of its links leads to a socket of the host.
func (g *guest) dialUnix(ctx context.Context, name string) (conn net.Conn, err error) {
	socket, err := g.locate(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(socket) }()
	err = onThread(func() (err error) {
		if err = setThreadUser(g.HostID); err == nil { // servers authenticate by SO_PEERCRED
			conn, err = new(net.Dialer).DialContext(ctx, "unix", fmt.Sprintf("/proc/self/fd/%d", socket))
		}
		return err
	})
	return conn, err
}
