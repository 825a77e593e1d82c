package node

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// What passes by itself is not told; what goes on is told once, until it has been over for a while.
func TestTheServersWarningsAreToldWhenTheyGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := &serverLog{log: slog.New(slog.NewTextHandler(&out, nil))}
		refused := func() { l.Errorf("Error trying to connect to route (attempt %d): connection refused", 1) }
		said := func() int {
			return bytes.Count(out.Bytes(), []byte(`level=WARN msg="the NATS server of another node cannot be reached"`))
		}
		for range 29 {
			refused()
			time.Sleep(time.Second)
		}
		l.Warnf("Catchup for stream '%s' stalled", "$G > KV_records")
		l.Errorf("127.0.0.1:1 - rid:1 - TLS route handshake error: EOF")
		assert.Empty(t, out.String(), "a node that starts")
		for range 10 {
			time.Sleep(time.Minute)
			refused()
		}
		assert.Equal(t, 1, said(), "%s", &out)
		time.Sleep(time.Hour)
		refused()
		assert.Equal(t, 1, said(), "another time, which may pass again")
		time.Sleep(time.Minute)
		refused()
		assert.Equal(t, 2, said(), "%s", &out)
		l.Errorf("JetStream failed to store a msg: no space left on device")
		assert.Contains(t, out.String(), `level=ERROR msg="NATS server error" text="JetStream failed`)
	})
}

func TestServerLog_InterruptedHandshakeIsNoError(t *testing.T) {
	for cause, isError := range map[string]bool{
		"unexpected EOF": false,
		"write tcp 10.0.0.1:1->10.0.0.2:2: write: connection reset by peer": false,
		"write tcp 10.0.0.1:1->10.0.0.2:2: write: broken pipe":              false,
		"read tcp 10.0.0.1:1->10.0.0.2:2: use of closed network connection": false,
		"read tcp 10.0.0.1:1->10.0.0.2:2: i/o timeout":                      true,
	} {
		var out bytes.Buffer
		l := &serverLog{log: slog.New(slog.NewTextHandler(&out, nil))}
		l.Errorf("10.0.0.2:2 - rid:8 - TLS route handshake error: %s", cause)
		assert.Equal(t, isError, out.Len() > 0, cause)
	}
}
