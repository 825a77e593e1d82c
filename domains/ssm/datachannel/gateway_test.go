package datachannel

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

type openGate struct{ hosted.Gate }

func (openGate) Name(string)       {}
func (openGate) Hold(string) error { return nil }

// threeKeys is a command that shows the size of its terminal and three bytes of input.
type threeKeys struct{ machinesapi.Streams }

func (threeKeys) Run(_ context.Context, _, _ string, p machinesapi.Process) (int, error) {
	keys, err := io.ReadAll(io.LimitReader(p.Stdin, 3))
	_, _ = fmt.Fprintf(p.Stdout, "%v %s", *p.Terminal, keys)
	return 0, err
}

func TestSessionTakesInputAndItsTokenOnce(t *testing.T) {
	tickets := sessionapi.NewTickets("n1")
	token, err := tickets.Issue(sessionapi.Ticket{Session: "s1"})
	require.NoError(t, err)
	g := Gateway{
		Redeem: func(_ context.Context, _, token string) (*sessionapi.Ticket, error) {
			return tickets.Redeem(token), nil
		},
		Streams: func(string) machinesapi.Streams { return threeKeys{} }, Log: slog.New(slog.DiscardHandler),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { g.serve(w, r, openGate{}) }))
	defer server.Close()
	var ws *websocket.Conn
	open := func(token string) {
		conn, _, err := websocket.Dial(t.Context(), server.URL+sessionapi.Path("s1"), nil)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.CloseNow() })
		ws = conn
		require.NoError(t, ws.Write(t.Context(), websocket.MessageText, fmt.Appendf(nil, `{"TokenValue":%q}`, token)))
	}
	send := func(kind string, sequence int64, payloadType uint32, payload string) {
		require.NoError(t, ws.Write(t.Context(), websocket.MessageBinary, encode(kind, sequence, payloadType, []byte(payload))))
	}
	next := func(kind string, payloadType uint32) string {
		for {
			_, raw, err := ws.Read(t.Context())
			require.NoError(t, err)
			if m, _ := decode(raw); m.kind() == kind && m.PayloadType == payloadType {
				return string(m.payload)
			}
		}
	}

	open(token)
	send(typeInput, 0, payloadSize, `{"cols":100,"rows":30}`)
	send(typeInput, 1, payloadHandshakeResponse, "{}")
	for _, sequence := range []int64{2, 2, 4, 3, 4} {
		send(typeInput, sequence, payloadData, fmt.Sprint(sequence))
	}
	assert.Equal(t, "{30 100} 234", next(typeOutput, payloadData))
	assert.Equal(t, "{30 100} 234", next(typeOutput, payloadData), "repeated until it is acknowledged")
	send(typeAcknowledge, 0, 0, `{"AcknowledgedMessageSequenceNumber":2}`)
	assert.NotContains(t, next(typeClosed, 0), "Output")
	for _, bad := range []string{token, "", "n1.>"} {
		open(bad)
		assert.Contains(t, next(typeClosed, 0), errToken.Error())
	}
}
