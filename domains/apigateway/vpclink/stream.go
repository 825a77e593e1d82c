package vpclink

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
)

const (
	openTimeout = 5 * time.Second
	// setupTimeout bounds a connection's setup, which may have to create and plug an interface.
	setupTimeout = 30 * time.Second
	// The limits of connections apply to each daemon and each agent.
	maxConnections        = 8192
	maxAccountConnections = 1024
	maxReasonBytes        = 1024
)

// AgentAddress is where the agent of a node accepts the streams of daemons.
func AgentAddress(node string) string { return "spinifex.stream.vpclink.agent." + node }

// RelayAddress is where the daemon of a node accepts the streams of a host's gateway.
func RelayAddress(node, host string) string {
	return "spinifex.stream.vpclink.relay." + node + "." + host
}

// Problem is a failure whose text the API's owner may see.
type Problem string

// Error implements error.
func (p Problem) Error() string { return string(p) }

// Destination describes one connection.
type Destination struct {
	Account string         `json:"account"`
	Link    string         `json:"link"`
	Address netip.AddrPort `json:"address"`
	// Interface is set by the daemon.
	Interface string `json:"interface,omitzero"`
}

// DialFunc opens a connection. ctx bounds only the setup.
type DialFunc func(ctx context.Context, to Destination) (net.Conn, error)

// result is the response to a Destination. After an empty one, the stream is the connection.
type result struct {
	Problem Problem `json:"problem,omitzero"`
	Error   string  `json:"error,omitzero"`
}

// Open opens a stream for Connect.
func Open(ctx context.Context, conn *messaging.Conn, address string) (*messaging.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	return conn.OpenStream(ctx, address)
}

// Connect turns a new stream into a connection to a destination, or closes it.
func Connect(ctx context.Context, stream *messaging.Stream, to Destination) (net.Conn, error) {
	stop := context.AfterFunc(ctx, func() { _ = stream.Close() })
	var response result
	err := writeMessage(stream, to)
	if err == nil {
		err = readMessage(stream, &response)
	}
	switch {
	case !stop():
		err = context.Cause(ctx)
	case response.Problem != "":
		err = response.Problem
	case response.Error != "":
		err = errors.New(response.Error)
	}
	if err != nil {
		_ = stream.Close()
		return nil, err
	}
	return stream, nil
}

// Serve connects the streams at an address with dial, until ctx ends.
func Serve(ctx context.Context, conn *messaging.Conn, address string, dial DialFunc) error {
	s := &server{dial: dial, connections: map[string]int{}}
	return conn.ServeStreams(ctx, address, maxConnections, func(stream *messaging.Stream) { s.serve(ctx, stream) })
}

type server struct {
	dial DialFunc

	mu sync.Mutex
	// connections are counted by account.
	connections map[string]int
}

func (s *server) count(account string, change int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.connections[account] += change
	total := s.connections[account]
	if total == 0 {
		delete(s.connections, account)
	}
	return total
}

func (s *server) serve(ctx context.Context, stream *messaging.Stream) {
	var to Destination
	_ = stream.SetReadDeadline(time.Now().Add(setupTimeout))
	if err := readMessage(stream, &to); err != nil {
		return
	}
	_ = stream.SetReadDeadline(time.Time{})
	defer s.count(to.Account, -1)
	if s.count(to.Account, 1) > maxAccountConnections {
		_ = writeMessage(stream, result{Problem: "The account's VPC links have too many connections."})
		return
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	backend, err := s.dial(ctx, to)
	var response result
	if problem, ok := errors.AsType[Problem](err); ok {
		response.Problem = problem
	} else if err != nil {
		response.Error = fmt.Sprintf("%.*s", maxReasonBytes, err.Error())
	}
	_ = writeMessage(stream, response) // splice notices a broken stream
	if err == nil {
		splice(stream, backend)
	}
}

// splice copies in both directions until either side closes. HTTP needs no half-closed connections.
func splice(stream *messaging.Stream, backend net.Conn) {
	var copying sync.WaitGroup
	copying.Go(func() { _, _ = io.Copy(backend, stream) }) // a backend may respond without reading the whole request
	copying.Go(func() {
		if _, err := io.Copy(stream, backend); err != nil {
			stream.Abort("the connection to the integration broke") // a cut response must not look complete
		}
		_ = stream.Close()
	})
	<-stream.Done()
	_ = backend.Close()
	copying.Wait()
}

// writeMessage writes JSON after its length, so that the reader takes no byte of the connection.
func writeMessage(w io.Writer, message any) error {
	body, err := json.Marshal(message)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}

func readMessage(r io.Reader, message any) error {
	var size uint16
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return err
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	return json.Unmarshal(body, message)
}
