package ssm

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// redeemCall exchanges a session's token for its ticket at the daemon that issued it. An unknown token has none.
var redeemCall = rpc.Method[string, *sessionapi.Ticket]{
	Subject:  "spinifex.ecs.redeem",
	Route:    rpc.ToNode,
	From:     []rpc.Role{rpc.Gateway},
	Request:  rpc.Raw[string]{},
	Response: rpc.ValueOnly[*sessionapi.Ticket]{Codec: rpc.JSON[*sessionapi.Ticket]{}},
	Parallel: 64,
}

// endSessionCall tells the daemon with a sessionapi.Mark to end the session "<account> <id>". Only daemons call it.
var endSessionCall = rpc.Method[string, string]{
	Subject:  "spinifex.session.end",
	Route:    rpc.ToNode,
	Request:  rpc.Raw[string]{},
	Response: rpc.ValueOnly[string]{Codec: rpc.Raw[string]{}},
}

// sessionKeysCall asks the daemon with a sessionapi.Mark for the condition keys of the session "<account> <id>".
var sessionKeysCall = rpc.Method[string, aws.Keys]{
	Subject:  "spinifex.session.keys",
	Route:    rpc.ToNode,
	From:     []rpc.Role{rpc.Gateway},
	Request:  rpc.Raw[string]{},
	Response: rpc.ValueOnly[aws.Keys]{Codec: rpc.JSON[aws.Keys]{}},
}

func (s *Service) serveSessionKeys(_ context.Context, _, session string) (aws.Keys, error) {
	account, id, _ := strings.Cut(session, " ")
	keys := aws.Keys{}
	if ticket := s.sessions.Tickets.Find(account, id); ticket != nil {
		// Despite its name, AWS's policies compare this tag with aws:userid.
		keys.Add("ssm:resourceTag/aws:ssmmessages:session-id", ticket.UserID)
		keys.Add("ssm:resourceTag/aws:ssmmessages:target-id", ticket.Machine)
	}
	return keys, nil
}

// sessionKeys returns the tags that AWS gives a session, as condition keys. A session that has ended has none.
func (s *Service) sessionKeys(ctx context.Context, call *aws.Call, id string) (aws.Keys, error) {
	mark, ok := sessionapi.MarkOf(id)
	if !ok {
		return nil, nil // the handler rejects the ID
	}
	if !s.host.FormatEnabled(formats.AuditTrails) {
		return nil, nil // the NATS server of an earlier release would drop a gateway's request
	}
	ctx, cancel := context.WithDeadline(ctx, call.Deadline)
	defer cancel()
	keys, err := sessionKeysCall.CallNode(ctx, s.host.RPC, mark, call.Account+" "+id)
	if errors.Is(err, messaging.ErrNoResponders) {
		return nil, nil // the handler will not reach the daemon either
	}
	return keys, err
}

func (s *Service) serveRedeem(_ context.Context, _, token string) (*sessionapi.Ticket, error) {
	return s.sessions.Tickets.Redeem(token), nil
}

func (s *Service) serveEndSession(_ context.Context, _, session string) (string, error) {
	account, id, _ := strings.Cut(session, " ")
	s.sessions.Tickets.End(account, id)
	return "ended", nil
}

// SessionEnder ends a session on whichever node runs it.
type SessionEnder struct {
	RPC rpc.Endpoint
	// Nodes lists the names of the cloud's nodes, running or not.
	Nodes func(context.Context) ([]string, error)
}

// End implements Sessions.End. It succeeds only if the session's daemon confirms, or if its node has left the cloud: a
// daemon that does not respond may be cut off rather than dead, and still run the shell.
func (e SessionEnder) End(ctx context.Context, mark, account, id string) error {
	_, err := endSessionCall.CallNode(ctx, e.RPC, mark, account+" "+id)
	if !errors.Is(err, messaging.ErrNoResponders) {
		return err
	}
	nodes, listErr := e.Nodes(ctx)
	if listErr != nil {
		return listErr
	}
	for _, name := range append(nodes, e.RPC.Node) {
		if sessionapi.Mark(name) == mark {
			return fmt.Errorf("end a session on node %s: %w", name, err)
		}
	}
	return nil
}
