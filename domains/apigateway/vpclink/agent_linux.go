package vpclink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/providers/netdriver/natrouter"
)

const (
	connectTimeout = 9 * time.Second
	// checkEvery is how soon a deleted interface's namespace is closed.
	checkEvery = 10 * time.Second
)

// agent holds the interfaces of VPC links on one node. Each is in the namespace of a router without sandboxes.
type agent struct {
	plug    func(ctx context.Context, id, namespace, device string) error
	opening singleflight.Group

	mu sync.Mutex
	// routers are by interface.
	routers map[string]*natrouter.Router
}

// AgentLoops returns what the agent of a node runs. plug gives a network interface to a namespace.
func AgentLoops(
	host domainapi.Host, plug func(ctx context.Context, id, namespace, device string) error,
) []domainapi.Loop {
	a := &agent{plug: plug, routers: map[string]*natrouter.Router{}}
	serve := func(ctx context.Context) error {
		return Serve(ctx, host.RPC.Conn, AgentAddress(host.RPC.Node), a.dial)
	}
	return []domainapi.Loop{
		{Name: "agent.vpclinks", Run: serve},
		{Name: "agent.vpclinks.interfaces", Run: a.closeUnplugged},
	}
}

func (a *agent) dial(ctx context.Context, to Destination) (net.Conn, error) {
	opened, err, _ := a.opening.Do(to.Interface, func() (any, error) { return a.open(ctx, to.Interface) })
	if err != nil {
		return nil, fmt.Errorf("plug network interface %s: %w", to.Interface, err)
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := opened.(*natrouter.Router).Dial(ctx, to.Address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil, Problem(fmt.Sprintf("%s refused the connection.", to.Address))
	}
	if failure, ok := errors.AsType[*net.OpError](err); ok && (failure.Timeout() || isUnreachable(err)) {
		return nil, Problem(fmt.Sprintf("%s is unreachable from the VPC link. Check the security groups.", to.Address))
	}
	return conn, err
}

func isUnreachable(err error) bool {
	return errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

// open returns the router of an interface, and creates it if necessary.
func (a *agent) open(ctx context.Context, id string) (*natrouter.Router, error) {
	if r := a.plugged(id); r != nil {
		return r, nil
	}
	r, err := natrouter.New(func(namespace, device string) error { return a.plug(ctx, id, namespace, device) })
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.routers[id] = r
	return r, nil
}

// plugged returns the router of an interface, or nil. It closes a router that has lost its interface.
func (a *agent) plugged(id string) *natrouter.Router {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r := a.routers[id]; r != nil && !r.Plugged() {
		r.Close()
		delete(a.routers, id)
	}
	return a.routers[id]
}

func (a *agent) closeUnplugged(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(checkEvery):
		}
		a.mu.Lock()
		ids := slices.Collect(maps.Keys(a.routers))
		a.mu.Unlock()
		for _, id := range ids {
			a.plugged(id)
		}
	}
}
