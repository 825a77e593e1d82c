package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ssm/datachannel"
	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

const (
	// redeemPrefix and a node are where that node's daemon answers the token of a session with its ticket, or with null.
	redeemPrefix = "spinifex.ecs.redeem."
	// endSessionPrefix and the sessionapi.Mark of a node are where its daemon takes "<account> <session>" from others.
	endSessionPrefix = "spinifex.session.end."
)

// sessionTickets are the loops by which a daemon hands its tickets to gateways, and ends its sessions.
func (p *process) sessionTickets(tickets *sessionapi.Tickets) domainapi.Domain {
	redeem := func(_ context.Context, token []byte) ([]byte, error) {
		return json.Marshal(tickets.Redeem(string(token)))
	}
	end := func(question []byte) ([]byte, error) {
		account, id, _ := strings.Cut(string(question), " ")
		tickets.End(account, id)
		return []byte("ended"), nil
	}
	return domainapi.Domain{Loops: []domainapi.Loop{
		{Name: "sessions.tickets", Run: func(ctx context.Context) error {
			return p.conn.AnswerParallel(ctx, redeemPrefix+p.cfg.Node.Name, parallelRequests, redeem)
		}},
		{Name: "sessions.end", Run: func(ctx context.Context) error {
			return p.conn.Answer(ctx, endSessionPrefix+sessionapi.Mark(p.cfg.Node.Name), end)
		}},
	}}
}

// endSession succeeds only if the session's daemon confirms, or its node is no longer part of the cloud. A daemon that
// does not respond may be cut off rather than dead, and still run the shell.
func (p *process) endSession(ctx context.Context, mark, account, id string) error {
	_, err := p.conn.Raw().RequestWithContext(ctx, endSessionPrefix+mark, []byte(account+" "+id))
	if !errors.Is(err, messaging.ErrNoResponders) {
		return err
	}
	names, listErr := cluster.NodeNames(ctx, p.domains.nodes)
	if listErr != nil {
		return listErr
	}
	for _, name := range append(names, p.cfg.Node.Name) {
		if sessionapi.Mark(name) == mark {
			return fmt.Errorf("end a session on node %s: %w", name, err)
		}
	}
	return nil
}

func (p *process) sessionsInGateway() hosted.Service {
	redeem := func(ctx context.Context, node, token string) (ticket *sessionapi.Ticket, err error) {
		answer, err := p.conn.Raw().RequestWithContext(ctx, redeemPrefix+node, []byte(token))
		if err == nil {
			err = json.Unmarshal(answer.Data, &ticket)
		}
		return ticket, err
	}
	return hosted.Service{Mounts: []hosted.Mount{datachannel.Gateway{Redeem: redeem, Streams: p.gatewayStreams, Log: p.log}.Mount()}}
}
