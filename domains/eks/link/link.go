package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"
)

// A daemon's first byte says whether it is on the machine's own node.
const near, far = 'n', 'f'

const maxCalls = 64

func cleartextHTTP2() *http.Protocols {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	return p
}

// Serve answers calls on a connection into a machine until it breaks or ctx ends, and closes it.
func Serve(ctx context.Context, conn net.Conn, sameNode bool, handler http.Handler) {
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	greeting := []byte{far}
	if sameNode {
		greeting[0] = near
	}
	if _, err := conn.Write(greeting); err != nil {
		return
	}
	server := &http.Server{
		Handler: handler, Protocols: cleartextHTTP2(), MaxHeaderBytes: 64 << 10,
		HTTP2:       &http.HTTP2Config{MaxConcurrentStreams: maxCalls, SendPingTimeout: 30 * time.Second},
		BaseContext: func(net.Listener) context.Context { return ctx },
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				cancel()
			}
		},
	}
	_ = server.Serve(&single{conn: conn, done: ctx.Done()}) // always net.ErrClosed
}

// single is a net.Listener with one connection.
type single struct {
	conn net.Conn
	done <-chan struct{}
}

func (s *single) Accept() (conn net.Conn, err error) {
	if conn, s.conn = s.conn, nil; conn != nil {
		return conn, nil
	}
	<-s.done
	return nil, net.ErrClosed
}

func (*single) Close() error   { return nil }
func (*single) Addr() net.Addr { return &net.UnixAddr{} }

// Listen listens at a unix socket, which an earlier process may have left.
func Listen(path string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return net.Listen("unix", path)
}

// Daemons is the machine's end. It sends each request to the daemon on its own node, or to another if that fails.
type Daemons struct {
	mu      sync.Mutex
	conns   []*http.ClientConn // in the order of preference
	arrived chan struct{}
}

// NewDaemons returns Daemons that are of use while Run runs.
func NewDaemons() *Daemons { return &Daemons{arrived: make(chan struct{})} }

// Run accepts daemons until ctx ends.
func (d *Daemons) Run(ctx context.Context, listener net.Listener) error {
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	for {
		conn, err := listener.Accept()
		if err != nil {
			d.mu.Lock()
			defer d.mu.Unlock()
			for _, c := range d.conns {
				_ = c.Close()
			}
			return err
		}
		go func() {
			if d.admit(ctx, conn) != nil {
				_ = conn.Close() // the daemon dials again
			}
		}()
	}
}

func (d *Daemons) admit(ctx context.Context, conn net.Conn) error {
	var greeting [1]byte
	if _, err := io.ReadFull(conn, greeting[:]); err != nil {
		return err
	}
	client, err := (&http.Transport{
		Protocols: cleartextHTTP2(), DisableCompression: true,
		HTTP2:       &http.HTTP2Config{SendPingTimeout: 10 * time.Second, StrictMaxConcurrentRequests: true},
		DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
	}).NewClientConn(ctx, "http", "daemon:80")
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if greeting[0] == near {
		d.conns = slices.Insert(d.conns, 0, client)
	} else {
		d.conns = append(d.conns, client)
	}
	close(d.arrived)
	d.arrived = make(chan struct{})
	return ctx.Err()
}

func (d *Daemons) pick(ctx context.Context) (*http.ClientConn, error) {
	for {
		d.mu.Lock()
		d.conns = slices.DeleteFunc(d.conns, func(c *http.ClientConn) bool { return c.Err() != nil })
		if len(d.conns) > 0 {
			defer d.mu.Unlock()
			return d.conns[0], nil
		}
		arrived := d.arrived
		d.mu.Unlock()
		select {
		case <-arrived:
		case <-ctx.Done():
			return nil, fmt.Errorf("no daemon is connected: %w", context.Cause(ctx))
		}
	}
}

// RoundTrip implements http.RoundTripper. It waits for a daemon if there is none. One that fails to answer is dropped
// if there is another; it takes its old place when it has dialed again.
func (d *Daemons) RoundTrip(r *http.Request) (*http.Response, error) {
	conn, err := d.pick(r.Context())
	if err != nil {
		return nil, err
	}
	response, err := conn.RoundTrip(r)
	if errors.Is(err, context.DeadlineExceeded) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if len(d.conns) > 1 {
			_ = conn.Close()
		}
	}
	return response, err
}
