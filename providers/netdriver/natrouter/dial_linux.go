package natrouter

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Dial opens a TCP connection from the router's interface to an IPv4 address that is neither loopback nor link-local.
func (r *Router) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	if !to.Addr().Is4() || !to.Addr().IsGlobalUnicast() {
		return nil, fmt.Errorf("%s is not a unicast IPv4 address of a VPC", to.Addr())
	}
	socket, err := r.newSocket()
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Now()) })()
	if err := connect(socket, &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}); err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
	}
	return net.FileConn(socket)
}

// newSocket creates a socket in the router's namespace. A net.Dialer would need the namespace, and a thread of its own,
// for as long as the peer does not respond.
func (r *Router) newSocket() (socket *os.File, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed.Load() {
		return nil, errRouterClosed
	}
	err = r.namespace.InNetwork(func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err == nil {
			socket = os.NewFile(uintptr(fd), "socket")
		}
		return err
	})
	return socket, err
}

// connect waits for the handshake of a non-blocking socket. Repeating the system call returns the first one's outcome.
func connect(socket *os.File, to unix.Sockaddr) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var outcome error
	err = raw.Write(func(fd uintptr) (done bool) {
		outcome = unix.Connect(int(fd), to)
		return outcome != unix.EINPROGRESS && outcome != unix.EALREADY && outcome != unix.EINTR
	})
	if err != nil || outcome == unix.EISCONN {
		return err
	}
	return outcome
}
