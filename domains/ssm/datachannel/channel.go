package datachannel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const (
	// inputBacklog bounds the messages that a command has not read. The client repeats those that find no room.
	inputBacklog = 512
	resendEvery  = 500 * time.Millisecond
	idleTimeout  = 20 * time.Minute // AWS's
	// sizeWait is how long a command waits for the size of the client's terminal.
	sizeWait = time.Second

	handshakeRequest = `{"AgentVersion":"3.3.0.0","RequestedClientActions":[{"ActionType":"SessionType",` +
		`"ActionParameters":{"SessionType":%q,"Properties":%s}}]}`
	handshakeComplete = `{"HandshakeTimeToComplete":0,"CustomerMessage":""}`
)

// channel is the data channel of a session.
type channel struct {
	ws   *websocket.Conn
	idle *time.Timer
	// stall is set in a port forwarding session, where input waits for room until it is closed. The plugin repeats
	// only ten messages a second, so a bulk transfer would not recover from a dropped one.
	stall <-chan struct{}
	// sent and received count the sequenced messages. The client has acknowledged the first acked of those sent.
	sent, received int64
	acked          atomic.Int64

	acknowledged, shaken chan struct{}
	input                chan []byte
	sizes                chan machinesapi.WindowSize
}

func newChannel(ws *websocket.Conn, idle *time.Timer) *channel {
	return &channel{
		ws: ws, idle: idle, acknowledged: make(chan struct{}, 1), shaken: make(chan struct{}, 1),
		input: make(chan []byte, inputBacklog), sizes: make(chan machinesapi.WindowSize, 1),
	}
}

// replace puts a value into a channel of size 1 that has one sender.
func replace[T any](c chan T, v T) {
	select {
	case <-c:
	default:
	}
	c <- v
}

func sendJSON(ctx context.Context, ws *websocket.Conn, kind string, payload map[string]any) error {
	text, err := json.Marshal(payload)
	if err != nil {
		return err
	}
	return ws.Write(ctx, websocket.MessageBinary, encode(kind, 0, 0, text))
}

// receive handles the client's messages until the connection or the session ends.
func (c *channel) receive(ctx context.Context) error {
	for {
		_, raw, err := c.ws.Read(ctx)
		if err != nil {
			return err
		}
		var ack struct{ AcknowledgedMessageSequenceNumber int64 }
		m, err := decode(raw)
		switch {
		case err != nil:
		case m.kind() == typeInput:
			err = c.accept(ctx, m)
		case m.kind() == typeAcknowledge && json.Unmarshal(m.payload, &ack) == nil:
			c.acked.Store(max(c.acked.Load(), ack.AcknowledgedMessageSequenceNumber+1))
			replace(c.acknowledged, struct{}{})
		}
		if err != nil {
			return err
		}
	}
}

// accept takes input once and in order. A client repeats what is not acknowledged soon enough.
func (c *channel) accept(ctx context.Context, m message) error {
	var size struct{ Rows, Cols uint16 }
	switch {
	case m.Sequence > c.received:
		return nil
	case m.Sequence < c.received && m.PayloadType == payloadHandshakeResponse:
		return nil // see below
	case m.Sequence < c.received:
	case m.PayloadType == payloadData:
		if !c.enqueue(m.payload) {
			return nil
		}
		c.idle.Reset(idleTimeout)
	case m.PayloadType == payloadSize && json.Unmarshal(m.payload, &size) == nil:
		replace(c.sizes, machinesapi.WindowSize{Rows: size.Rows, Columns: size.Cols})
	case m.PayloadType == payloadHandshakeResponse:
		// Acknowledge first: the plugin crashes if a message arrives while it sets up port forwarding.
		defer replace(c.shaken, struct{}{})
	case m.PayloadType == payloadFlag && string(m.payload) == flagTerminate:
		return errors.New("the client ended the session")
	}
	c.received = max(c.received, m.Sequence+1)
	return sendJSON(ctx, c.ws, typeAcknowledge, map[string]any{
		"AcknowledgedMessageType": typeInput, "AcknowledgedMessageId": m.uuid(),
		"AcknowledgedMessageSequenceNumber": m.Sequence, "IsSequentialMessage": true,
	})
}

// enqueue reports whether the input found room.
func (c *channel) enqueue(input []byte) bool {
	select {
	case c.input <- input:
		return true
	default:
	}
	if c.stall == nil {
		return false
	}
	select {
	case c.input <- input:
		return true
	case <-c.stall:
		return false
	}
}

// send sends the next sequenced message. With confirm it repeats it until the client acknowledges it.
func (c *channel) send(ctx context.Context, payloadType uint32, payload []byte, confirm bool) error {
	raw := encode(typeOutput, c.sent, payloadType, payload)
	c.sent++
	err := c.ws.Write(ctx, websocket.MessageBinary, raw)
	for err == nil && confirm && c.acked.Load() < c.sent {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.acknowledged:
		case <-time.After(resendEvery):
			err = c.ws.Write(ctx, websocket.MessageBinary, raw)
		}
	}
	return err
}

// handshake tells the client the type of the session, and its properties in JSON.
func (c *channel) handshake(ctx context.Context, sessionType, properties string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, openTimeout, errors.New("the client did not respond to the handshake"))
	defer cancel()
	request := fmt.Appendf(nil, handshakeRequest, sessionType, properties)
	if err := c.send(ctx, payloadHandshakeRequest, request, false); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.shaken:
	}
	return c.send(ctx, payloadHandshakeComplete, []byte(handshakeComplete), false)
}

// openTerminal returns a process that is connected to the client's terminal.
func (c *channel) openTerminal(ctx context.Context) (machinesapi.Process, error) {
	if err := c.handshake(ctx, "InteractiveCommands", "null"); err != nil {
		return machinesapi.Process{}, err
	}
	size := machinesapi.WindowSize{Rows: 24, Columns: 80}
	select {
	case size = <-c.sizes:
	case <-time.After(sizeWait):
	}
	return machinesapi.Process{
		User: "0:0", Env: []string{"TERM=xterm-256color"},
		Terminal: &size, Resize: c.sizes, Stdin: c.stdin(ctx), Stdout: c.stdout(ctx),
	}, nil
}

// stdin returns the client's input, until ctx ends.
func (c *channel) stdin(ctx context.Context) io.Reader {
	var rest []byte
	return ioFunc(func(p []byte) (int, error) {
		for len(rest) == 0 {
			select {
			case <-ctx.Done():
				return 0, context.Cause(ctx)
			case rest = <-c.input:
			}
		}
		n := copy(p, rest)
		rest = rest[n:]
		return n, nil
	})
}

// stdout writes to the client's terminal. The plugin drops output until its terminal is ready, so the first message
// has to be confirmed; after that TCP loses nothing.
func (c *channel) stdout(ctx context.Context) io.Writer {
	first := c.sent
	return ioFunc(func(p []byte) (int, error) {
		c.idle.Reset(idleTimeout)
		return len(p), c.send(ctx, payloadData, p, c.sent == first)
	})
}

type ioFunc func([]byte) (int, error)

// Read implements io.Reader.
func (f ioFunc) Read(p []byte) (int, error) { return f(p) }

// Write implements io.Writer.
func (f ioFunc) Write(p []byte) (int, error) { return f(p) }
