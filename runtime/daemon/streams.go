package daemon

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/machines/streams"
	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/node"
)

// daemonStreams reach the machines of a node, directly if this process is its agent. Call it after the wiring.
func (p *process) daemonStreams(node string) machinesapi.Streams {
	if a := p.domains.agent; a != nil && node == p.cfg.Node.Name {
		return a.Streams()
	}
	return streams.Client{Conn: p.conn, Address: streams.AgentAddress(node)}
}

// serveStreams lets daemons reach this agent's machines, until ctx ends.
func (p *process) serveStreams(ctx context.Context) error {
	return streams.Serve(ctx, p.conn, streams.AgentAddress(p.cfg.Node.Name), p.domains.agent.Streams())
}

// gatewayStreams reach the sessions of a node's daemon and, through it, all machines that have Spec.Gateway.
func (p *process) gatewayStreams(daemon string) machinesapi.Streams {
	return streams.Client{Conn: p.conn, Address: streams.RelayAddress(daemon, p.cfg.Node.Name)}
}

// relayStreams is a daemon's side of gatewayStreams.
func (p *process) relayStreams(fleet machinesapi.Machines, tickets *sessionapi.Tickets) domainapi.Domain {
	relay := sessionapi.Relay{Streams: streams.Relay{Fleet: fleet}, Tickets: tickets, Fleet: fleet}
	return domainapi.Domain{Loops: []domainapi.Loop{{Name: "machines.relay", Run: func(ctx context.Context) error {
		return streams.Serve(ctx, p.conn, streams.RelayAddress(p.cfg.Node.Name, "*"), relay)
	}}}}
}

// servesStreams is the right of a host's agent.
func (t *table) servesStreams(host string) {
	in, out := messaging.StreamSubjects(streams.AgentAddress(host))
	t.hears(in)
	t.asks(node.Link{Own: out})
}

// opensStreams is the right of a host's gateway.
func (t *table) opensStreams(host string) {
	in, out := messaging.StreamSubjects(streams.RelayAddress("*", host))
	t.asks(node.Link{Own: in})
	t.hears(out)
}
