package sessionapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/xtaci/smux"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const (
	// RemoteNetwork makes machinesapi.Streams.Dial connect from a machine to another host, given as "name:port".
	RemoteNetwork = "tcp-remote"

	// maxConnections bounds the open connections of one session.
	maxConnections = 256
	dialTimeout    = 15 * time.Second

	// greetingDelay and rejectionDelay bound awaitClient. Every connection to a server that speaks first, such as
	// MySQL, waits for greetingDelay.
	greetingDelay  = 100 * time.Millisecond
	rejectionDelay = time.Second
)

// Forward is the destination of a port forwarding session.
type Forward struct {
	// Host is a name or an address that the machine connects to. If it is empty, Port is the machine's own.
	Host string `json:"host,omitzero"`
	Port int    `json:"port"`
	// LocalPort is where the client listens; 0 lets it choose.
	LocalPort int `json:"local_port,omitzero"`
	// Stdio makes the session one connection, on the client's standard input and output.
	Stdio bool `json:"stdio,omitzero"`
}

// forwarder serves a port forwarding session. The session's input and output carry the client's connections,
// multiplexed by smux as AWS's plugin expects. Each connection that fails adds one line to its error output.
type forwarder struct {
	fleet  machinesapi.Streams
	ticket *Ticket
	// end ends the session with a reason that the client displays.
	end context.CancelCauseFunc

	process machinesapi.Process
	writing sync.Mutex // machinesapi.Process allows one Write at a time
}

// Read returns the client's side of the multiplexed connections.
func (f *forwarder) Read(p []byte) (int, error) { return f.process.Stdin.Read(p) }

// Write sends to the client.
func (f *forwarder) Write(p []byte) (int, error) {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.process.Stdout.Write(p)
}

// Close does nothing, because the caller of Run owns the input and the output.
func (f *forwarder) Close() error { return nil }

func (f *forwarder) reportFailure(err error) {
	f.writing.Lock()
	defer f.writing.Unlock()
	_, _ = fmt.Fprintln(f.process.Stderr, err) // fails only after the session has ended
}

// run returns when ctx ends or the client's input does.
func (f *forwarder) run(ctx context.Context) error {
	if f.process.Terminal != nil { // a gateway of an earlier release takes every session for a shell
		return errors.New("this gateway cannot forward ports: upgrade all nodes")
	}
	if f.ticket.Forward.Stdio {
		return f.runStdio(ctx)
	}
	config := smux.DefaultConfig()
	config.KeepAliveDisabled = true // or the session would never be idle
	mux, err := smux.Server(f, config)
	if err != nil {
		return err
	}
	defer func() { _ = mux.Close() }()
	defer context.AfterFunc(ctx, func() { _ = mux.Close() })()
	seats := make(chan struct{}, maxConnections)
	for {
		client, err := mux.AcceptStream()
		if err != nil {
			return fmt.Errorf("accept a connection: %w", err)
		}
		select {
		case seats <- struct{}{}:
			go func() {
				defer func() { <-seats }()
				f.serve(ctx, client)
			}()
		default:
			f.reportFailure(fmt.Errorf("the session is at its limit of %d connections", maxConnections))
			awaitClient(client, time.Now().Add(greetingDelay)) // rejectionDelay would block the loop for too long
			_ = client.Close()
		}
	}
}

// runStdio returns when either side ends the session's only connection.
func (f *forwarder) runStdio(ctx context.Context) error {
	server, err := f.dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = server.Close() }()
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	go func() {
		_, _ = io.Copy(server, f)
		_ = server.Close()
	}()
	_, err = io.Copy(f, server)
	return err
}

func (f *forwarder) dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	network, host := RemoteNetwork, f.ticket.Forward.Host
	if host == "" {
		network, host = "tcp", "127.0.0.1"
	}
	address := net.JoinHostPort(host, strconv.Itoa(f.ticket.Forward.Port))
	conn, err := f.fleet.Dial(ctx, f.ticket.Account, f.ticket.Machine, network, address)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s: %w", address, err)
	}
	return conn, nil
}

// awaitClient returns a connection's input once it has begun or ended, or else at the deadline. The plugin announces a
// connection before it registers it, and drops what arrives in between. AWS's round trip hides that, but a prompt
// response could lose the server's first bytes, or the end of the connection.
func awaitClient(client *smux.Stream, deadline time.Time) io.Reader {
	input := bufio.NewReader(client)
	_ = client.SetReadDeadline(deadline)
	_, _ = input.Peek(1) // the next read repeats any error but the timeout
	_ = client.SetReadDeadline(time.Time{})
	return input
}

// serve connects one of the client's connections to the destination.
func (f *forwarder) serve(ctx context.Context, client *smux.Stream) {
	defer func() { _ = client.Close() }()
	accepted := time.Now()
	server, err := f.dial(ctx)
	switch {
	case errors.Is(err, machinesapi.ErrInvalid), errors.Is(err, machinesapi.ErrNotRunning),
		errors.Is(err, machinesapi.ErrNotFound):
		f.end(err) // another attempt would fail too, and only the end of a session can show the user why
		return
	case err != nil:
		f.reportFailure(err)
		awaitClient(client, accepted.Add(rejectionDelay))
		return
	}
	defer func() { _ = server.Close() }()
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	input := awaitClient(client, accepted.Add(greetingDelay))
	// The plugin has no half-close: the end of either direction ends the connection.
	go func() {
		_, _ = io.Copy(server, input)
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}
