package node

import (
	"context"
	"errors"
	"net"
	"strconv"
	"syscall"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/foundation/forksafe"
)

// awaitRelease waits until the addresses, which this process has just closed, can be listened on again. It leaves
// errors to the next listener.
func awaitRelease(ctx context.Context, addrs ...string) {
	probe := func(_, addr string) (port int, err error) {
		_, port, err = probeListen(ctx, addr)
		return port, err
	}
	for _, addr := range addrs {
		_, _ = forksafe.Bind(ctx, probe, "tcp", addr)
	}
}

// probeListen checks that the address can be listened on; the server itself would only log it.
func probeListen(ctx context.Context, addr string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	if port, err = strconv.Atoi(text); err != nil {
		return "", 0, err
	}
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", addr)
	if err != nil {
		return "", 0, err
	}
	if port == 0 {
		port = server.RANDOM_PORT
	}
	// A child process that is just starting has a copy of the socket, which would keep listening after Close. Only
	// Linux can shut down a listening socket.
	raw, err := l.(*net.TCPListener).SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) })
	}
	return host, port, errors.Join(err, l.Close())
}
