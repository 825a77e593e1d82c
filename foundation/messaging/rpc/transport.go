package rpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/foundation/messaging"
)

// This file has the parts of Method that do not depend on its types, so that they are compiled only once.

// maxBacklog is how many requests may wait for a handler. NATS drops further ones, and their callers time out.
const maxBacklog = messaging.SyncQueueLength

// maxSends bounds the load that Resend adds to daemons that are merely slow.
const maxSends = 6

// queueGroup makes NATS deliver a request to only one daemon.
const queueGroup = "daemons"

// drainTimeout bounds a drain, which needs a round trip to the NATS server.
const drainTimeout = time.Second

// address is the subject and the route of a Method.
type address struct {
	prefix string
	route  Route
}

func (a address) subject(node string) string {
	if a.route == AnyDaemon || a.route == AllDaemons {
		return a.prefix
	}
	return a.prefix + "." + node
}

func (a address) grant(r *Rights, callers []Role) {
	if !slices.Contains(callers, r.Role) {
		return
	}
	if a.route == ToNode {
		r.AllowPublish(a.subject("*"))
		return
	}
	r.AllowPublish(a.subject(r.Node))
}

// shared reports whether any daemon may serve a call.
func (a address) shared() bool { return a.route == AnyDaemon || a.route == FromNode }

// ownSubject carries the calls that a daemon makes to itself. No other role may publish on it.
func (a address) ownSubject(node string) string { return "spinifex.own." + node + "." + a.prefix }

// call sends an encoded request and returns the body of the response.
func (a address) call(
	ctx context.Context, from Endpoint, node string, body []byte, resend time.Duration,
) ([]byte, error) {
	conn, subject := from.Conn.Raw(), a.subject(node)
	var response *nats.Msg
	err := nats.ErrNoResponders
	if a.shared() && from.Daemon && node == from.Node {
		response, err = conn.RequestWithContext(ctx, a.ownSubject(node), body)
	}
	switch {
	case !errors.Is(err, nats.ErrNoResponders):
	case a.shared() && resend > 0:
		response, err = requestRepeatedly(ctx, conn, subject, body, resend)
	default:
		response, err = conn.RequestWithContext(ctx, subject, body)
	}
	if err != nil {
		return nil, fmt.Errorf("call %s: %w", subject, err)
	}
	return response.Data, nil
}

// requestRepeatedly sends a request at each interval, and returns the first result.
func requestRepeatedly(
	ctx context.Context, conn *nats.Conn, subject string, body []byte, interval time.Duration,
) (*nats.Msg, error) {
	type result struct {
		response *nats.Msg
		err      error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result, maxSends)
	for sends := 1; ; sends++ {
		go func() {
			response, err := conn.RequestWithContext(ctx, subject, body)
			results <- result{response, err}
		}()
		var again <-chan time.Time
		if sends < maxSends {
			again = time.After(interval)
		}
		select {
		case first := <-results:
			return first.response, first.err
		case <-again:
		}
	}
}

// server serves one Method.
type server struct {
	address  address
	parallel int
	timeout  time.Duration
	drain    bool
	// handle returns the body of the response, or an error if there is none to send.
	handle func(ctx context.Context, caller string, request []byte) ([]byte, error)
}

func (s server) serve(ctx context.Context, at Endpoint) error {
	var handlers errgroup.Group
	handlers.SetLimit(max(s.parallel, 1))
	defer func() { _ = handlers.Wait() }() // they return no errors

	if !s.address.shared() {
		return s.receive(ctx, at, &handlers, s.address.subject(at.Node), "")
	}
	receivers, receiving := errgroup.WithContext(ctx)
	receivers.Go(func() error { return s.receive(receiving, at, &handlers, s.address.subject("*"), queueGroup) })
	if at.Daemon {
		receivers.Go(func() error { return s.receive(receiving, at, &handlers, s.address.ownSubject(at.Node), "") })
	}
	return receivers.Wait()
}

// receive passes the requests on a subject to handlers. queue may be empty.
func (s server) receive(ctx context.Context, at Endpoint, handlers *errgroup.Group, subject, queue string) error {
	sub, err := at.Conn.Raw().QueueSubscribeSync(subject, queue)
	if err != nil {
		return fmt.Errorf("subscribe to %s: %w", s.address.prefix, err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is closed
	if err := sub.SetPendingLimits(maxBacklog, nats.DefaultSubPendingBytesLimit); err != nil {
		return fmt.Errorf("limit the backlog of %s: %w", s.address.prefix, err)
	}
	receiving := ctx
	if s.drain {
		var stop context.CancelFunc
		receiving, stop = context.WithCancel(context.WithoutCancel(ctx))
		defer stop()
		defer context.AfterFunc(ctx, func() {
			time.AfterFunc(drainTimeout, stop)
			_ = sub.Drain() // fails only if the subscription has already ended
		})()
	}
	for {
		request, err := sub.NextMsgWithContext(receiving)
		switch {
		case ctx.Err() != nil && (err != nil || !s.drain):
			return context.Cause(ctx)
		case errors.Is(err, nats.ErrSlowConsumer):
			continue // the connection logs dropped requests
		case errors.Is(err, nats.ErrNoResponders):
			continue // a request that imitates the server's status message must not stop the method
		case err != nil:
			return fmt.Errorf("serve %s: %w", s.address.prefix, err)
		}
		handlers.Go(func() error {
			err := s.respond(ctx, at, request)
			if err != nil && !errors.Is(err, ErrNoResponse) {
				at.Log.Warn("cannot respond to a call", "subject", s.address.prefix, "error", err)
			}
			return nil
		})
	}
}

func (s server) respond(ctx context.Context, at Endpoint, request *nats.Msg) error {
	if s.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.timeout)
		defer cancel()
	}
	var caller string
	switch {
	case s.address.route != FromNode:
	case request.Subject == s.address.ownSubject(at.Node):
		caller = at.Node
	default:
		caller = strings.TrimPrefix(request.Subject, s.address.prefix+".")
	}
	body, err := s.handle(ctx, caller, request.Data)
	if err != nil {
		return err
	}
	return request.Respond(body)
}
