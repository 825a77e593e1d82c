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
)

// This file has the parts of Method that do not depend on its types, so that they are compiled only once.

// maxBacklog is how many requests may wait for a handler. NATS drops further ones, and their callers time out.
const maxBacklog = 4096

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

func (a address) subscribe(at Endpoint) (*nats.Subscription, error) {
	if a.route == AnyDaemon || a.route == FromNode {
		return at.Conn.Raw().QueueSubscribeSync(a.subject("*"), queueGroup)
	}
	return at.Conn.Raw().SubscribeSync(a.subject(at.Node))
}

// call sends an encoded request and returns the body of the response.
func call(ctx context.Context, from Endpoint, subject string, body []byte) ([]byte, error) {
	response, err := from.Conn.Raw().RequestWithContext(ctx, subject, body)
	if err != nil {
		return nil, fmt.Errorf("call %s: %w", subject, err)
	}
	return response.Data, nil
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

	sub, err := s.address.subscribe(at)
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
			err := s.respond(ctx, request)
			if err != nil && !errors.Is(err, ErrNoResponse) {
				at.Log.Warn("cannot respond to a call", "subject", s.address.prefix, "error", err)
			}
			return nil
		})
	}
}

func (s server) respond(ctx context.Context, request *nats.Msg) error {
	if s.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.timeout)
		defer cancel()
	}
	var caller string
	if s.address.route == FromNode {
		caller = strings.TrimPrefix(request.Subject, s.address.prefix+".")
	}
	body, err := s.handle(ctx, caller, request.Data)
	if err != nil {
		return err
	}
	return request.Respond(body)
}
