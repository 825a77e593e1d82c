package datachannel

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

const (
	// openTimeout bounds the wait for the token, the handshake and the last message.
	openTimeout = 15 * time.Second
	// maxMessage bounds a message of the client. The plugin sends 1 KiB of input at a time.
	maxMessage = 8 << 10
)

var errToken = errors.New("the session's token is unknown, used or expired")

// Gateway serves the WebSockets of sessions.
type Gateway struct {
	// Redeem calls Tickets.Redeem in the daemon of a node.
	Redeem func(ctx context.Context, node, token string) (*sessionapi.Ticket, error)
	// Streams reach machines through the daemon of a node.
	Streams func(node string) machinesapi.Streams
	Log     *slog.Logger
}

// Mount is the handler. Newer plugins sign their request for ssmmessages, but the token alone authorizes it.
func (g Gateway) Mount() hosted.Mount {
	return hosted.Mount{Prefix: sessionapi.PathPrefix, Service: "ssmmessages", Serve: g.serve}
}

func (g Gateway) serve(w http.ResponseWriter, r *http.Request, gate hosted.Gate) {
	gate.Name("OpenDataChannel")
	// Any origin will do, because no cookie counts here.
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{OriginPatterns: []string{"*"}})
	if err != nil {
		return // Accept has answered
	}
	defer func() { _ = ws.Close(websocket.StatusNormalClosure, "") }()
	ws.SetReadLimit(maxMessage)
	id := strings.TrimPrefix(r.URL.Path, sessionapi.PathPrefix)
	ticket, err := g.admit(r.Context(), ws, id)
	if err == nil {
		err = gate.Hold(ticket.Account)
	}
	if err == nil {
		err = g.run(r.Context(), ws, ticket)
	}
	closed := map[string]any{"MessageType": typeClosed, "SessionId": id, "SchemaVersion": 1}
	if err != nil {
		closed["Output"] = err.Error()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), openTimeout)
	defer cancel()
	_ = sendJSON(ctx, ws, typeClosed, closed) // the client may be gone
}

func (g Gateway) admit(ctx context.Context, ws *websocket.Conn, id string) (*sessionapi.Ticket, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	var open struct{ TokenValue string }
	if _, raw, err := ws.Read(ctx); err != nil || json.Unmarshal(raw, &open) != nil {
		return nil, errToken
	}
	node, ok := sessionapi.TokenNode(open.TokenValue)
	if !ok {
		return nil, errToken
	}
	ticket, err := g.Redeem(ctx, node, open.TokenValue)
	if err != nil {
		return nil, errors.New("the daemon that started the session is not responding")
	}
	if ticket == nil || ticket.Session != id {
		return nil, errToken
	}
	return ticket, nil
}

func (g Gateway) run(ctx context.Context, ws *websocket.Conn, t *sessionapi.Ticket) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(idleTimeout, func() { cancel(errors.New("the session timed out due to inactivity")) })
	defer idle.Stop()
	c := newChannel(ws, idle)
	if t.Forward != nil {
		c.stall = ctx.Done()
	}
	// A cancelled read would close the connection before the last message.
	go func() { cancel(c.receive(context.WithoutCancel(ctx))) }()
	var p machinesapi.Process
	var err error
	if t.Forward != nil {
		p, err = c.openForward(ctx, t.Forward, g.Log.With("session", t.Session))
	} else {
		p, err = c.openTerminal(ctx)
	}
	if err != nil {
		return err
	}
	name := cmp.Or(t.Stream, t.Machine) // during an upgrade, a daemon may name no stream
	p.Container, p.Args = t.Container, t.Args
	code, err := g.Streams(t.Daemon).Run(ctx, t.Account, name, p)
	err = cmp.Or(context.Cause(ctx), err)
	g.Log.Info("session ended", "session", t.Session, "account", t.Account, "machine", t.Machine,
		"exit_code", code, "error", err)
	return err
}
