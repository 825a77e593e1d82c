package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
)

// ErrNoResponse is returned by a handler that sends no response, without the failure being logged.
var ErrNoResponse = errors.New("rpc: no response")

// Endpoint is one process's side of all calls.
type Endpoint struct {
	Conn *messaging.Conn
	// Node is the name of the process's node.
	Node string
	// Log receives the failures that a caller is not told about.
	Log *slog.Logger
	// Daemon says that the process is the node's daemon. It then serves its own calls to any daemon, because NATS goes
	// on choosing a lost node for several seconds.
	Daemon bool
}

// Route says which daemon receives a call.
type Route int

const (
	// AnyDaemon delivers a call to one daemon: that of the caller's process, or else one that NATS picks.
	AnyDaemon Route = iota
	// FromNode is AnyDaemon with the caller's node appended to the subject. A role may publish only under its own
	// node's name, so the handler can trust that name.
	FromNode
	// AllDaemons delivers a call to every daemon. The caller takes the first response.
	AllDaemons
	// ToNode delivers a call to the daemon of the node that CallNode names.
	ToNode
	// OwnNode delivers a call to the daemon of the caller's node.
	OwnNode
)

// Method is a call that daemons serve.
type Method[In, Out any] struct {
	Subject string
	Route   Route
	// From lists the roles that may call. Daemons always may.
	From     []Role
	Request  Codec[In]
	Response ResultCodec[Out]
	// Parallel is how many calls a daemon handles at once; the default is 1.
	Parallel int
	// Timeout bounds the handler; 0 means no limit.
	Timeout time.Duration
	// Drain passes the calls that have arrived when Serve's context ends to the handler, with that ended context.
	// Otherwise they are dropped, and their callers cannot tell whether they were executed.
	Drain bool
	// Resend, unless 0, is how long a caller without a daemon waits before it also asks another. The first response
	// counts. Set it only if the handler may run more than once.
	Resend time.Duration
}

// Handler serves a Method. caller is the calling node for the route FromNode, and empty otherwise.
type Handler[In, Out any] func(ctx context.Context, caller string, in In) (Out, error)

// Declaration is a Method of any type.
type Declaration interface {
	Grant(*Rights)
}

// Grant allows the call if r is for one of the roles in From.
func (m Method[In, Out]) Grant(r *Rights) {
	address{m.Subject, m.Route}.grant(r, m.From)
}

// Call sends a request and waits for the response until ctx ends. If no daemon listens, the error wraps
// messaging.ErrNoResponders.
func (m Method[In, Out]) Call(ctx context.Context, from Endpoint, in In) (Out, error) {
	return m.CallNode(ctx, from, from.Node, in)
}

// CallNode is Call for the route ToNode.
func (m Method[In, Out]) CallNode(ctx context.Context, from Endpoint, node string, in In) (Out, error) {
	var zero Out
	to := address{m.Subject, m.Route}
	body, err := m.Request.Encode(in)
	if err != nil {
		return zero, fmt.Errorf("encode request to %s: %w", to.subject(node), err)
	}
	response, err := to.call(ctx, from, node, body, m.Resend)
	if err != nil {
		return zero, err
	}
	return m.Response.DecodeResult(response)
}

// Serve handles calls until ctx ends or the connection is closed, and waits for the running handlers.
func (m Method[In, Out]) Serve(ctx context.Context, at Endpoint, handle Handler[In, Out]) error {
	s := server{address: address{m.Subject, m.Route}, parallel: m.Parallel, timeout: m.Timeout, drain: m.Drain}
	s.handle = func(ctx context.Context, caller string, request []byte) ([]byte, error) {
		var out Out
		in, err := m.Request.Decode(request)
		if err == nil {
			out, err = handle(ctx, caller, in)
		}
		if errors.Is(err, ErrNoResponse) {
			return nil, err
		}
		return m.Response.EncodeResult(out, err)
	}
	return s.serve(ctx, at)
}
