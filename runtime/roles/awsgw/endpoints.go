package awsgw

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/seats"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
)

const (
	// helloTime and helloBytes bound what the networks of this node say of a connection.
	helloTime  = 5 * time.Second
	helloBytes = 8192
	// longestSocket is what the path of a Unix socket may have, less than the 108 bytes of Linux.
	longestSocket = 100
)

// endpointsSocket is where the networks of this node bring what guests send to VPC endpoints, over HTTP or HTTPS. Who may open it
// says who the guest is, so it is private to the node's user, as the keys beside it are.
func endpointsSocket(dataDir string, https bool) string {
	if https {
		return filepath.Join(dataDir, "keys", "endpoints-tls.sock")
	}
	return filepath.Join(dataDir, "keys", "endpoints.sock")
}

// atSocket calls do with a path of the socket that is short enough, however long that of the data directory is.
func atSocket[T any](dataDir string, https bool, do func(path string) (T, error)) (T, error) {
	path := endpointsSocket(dataDir, https)
	if len(path) <= longestSocket {
		return do(path)
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		var none T
		return none, err
	}
	defer dir.Close()
	return do(fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)))
}

// DialEndpoint connects a client of a VPC endpoint with the gateway of this node: what is sent from then on is the client's,
// which speaks HTTP or HTTPS.
func DialEndpoint(ctx context.Context, dataDir string, https bool, from awsingress.Origin) (net.Conn, error) {
	hello, err := json.Marshal(from)
	if err != nil {
		return nil, err
	}
	conn, err := atSocket(dataDir, https, func(path string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", path)
	})
	if err != nil {
		return nil, fmt.Errorf("reach this node's gateway: %w", err)
	}
	if _, err := conn.Write(append(hello, '\n')); err != nil {
		return nil, errors.Join(fmt.Errorf("reach this node's gateway: %w", err), conn.Close())
	}
	return conn, nil
}

// listenEndpoints opens the socket, over one that an earlier process has left.
func (g *Gateway) listenEndpoints(ctx context.Context, https bool) (net.Listener, error) {
	return atSocket(g.opts.DataDir, https, func(path string) (net.Listener, error) {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		var lc net.ListenConfig
		listener, err := lc.Listen(ctx, "unix", path)
		if err != nil {
			return nil, err
		}
		listener.(*net.UnixListener).SetUnlinkOnClose(false) // the path may be of a directory that is closed by then
		if err := os.Chmod(path, 0o600); err != nil {
			return nil, errors.Join(err, listener.Close())
		}
		return guestListener{listener}, nil
	})
}

type guestListener struct{ net.Listener }

func (l guestListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &guestConn{Conn: conn, rest: bufio.NewReader(conn)}, nil
}

// guestConn is a connection whose first line says where it comes from. It is read by whoever first asks, which is the goroutine that
// serves the connection.
type guestConn struct {
	net.Conn
	rest *bufio.Reader
	once sync.Once
	from awsingress.Origin
	err  error
}

func (c *guestConn) hello() {
	c.once.Do(func() {
		_ = c.SetReadDeadline(time.Now().Add(helloTime))
		var line []byte
		for len(line) < helloBytes && c.err == nil && (len(line) == 0 || line[len(line)-1] != '\n') {
			var b byte
			b, c.err = c.rest.ReadByte()
			line = append(line, b)
		}
		if c.err == nil {
			c.err = json.Unmarshal(line, &c.from)
		}
		_ = c.SetReadDeadline(time.Time{})
	})
}

// Read implements net.Conn.
func (c *guestConn) Read(b []byte) (int, error) {
	if c.hello(); c.err != nil {
		return 0, c.err
	}
	return c.rest.Read(b)
}

// RemoteAddr is the client's in its VPC.
func (c *guestConn) RemoteAddr() net.Addr {
	c.hello()
	return net.TCPAddrFromAddrPort(c.from.Source)
}

// withOrigin marks the requests of a connection that came through a VPC endpoint.
func withOrigin(ctx context.Context, conn net.Conn) context.Context {
	if seat := seats.Of(conn); seat != nil {
		conn = seat.Conn
	}
	if guest, ok := conn.(*guestConn); ok {
		return awsingress.Through(ctx, func() *awsingress.Origin { return &guest.from })
	}
	return ctx
}
