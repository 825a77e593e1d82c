package rpc

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

type ownedRequest struct {
	To   string `json:"to"`
	Fail bool   `json:"fail,omitzero"`
}

// Commands and daemons of earlier releases send and expect exactly these bytes.
func TestCallOwner_WireFormat(t *testing.T) {
	const subject = "test.owned"
	n1, _ := connect(t)
	conn := n1.Conn.Raw()
	before := conn.NumSubscriptions()
	isOwner := func(r ownedRequest) bool { return r.To == "n1" }
	handle := func(_ context.Context, r ownedRequest) (None, error) {
		if r.Fail {
			return None{}, errors.New("no room")
		}
		return None{}, nil
	}
	ended := make(chan error)
	go func() { ended <- ServeOwner(t.Context(), n1.Conn, subject, isOwner, handle) }()
	t.Cleanup(func() { assert.ErrorIs(t, <-ended, context.Canceled) })
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		return conn.NumSubscriptions() > before, "not subscribed"
	})

	responses := map[string]string{`{"to":"n1"}`: `{}`, `{"to":"n1","fail":true}`: `{"error":"no room"}`}
	for request, want := range responses {
		response, err := conn.Request(subject, []byte(request), time.Minute)
		require.NoError(t, err)
		assert.Equal(t, want, string(response.Data))
	}

	requests, err := conn.SubscribeSync(subject)
	require.NoError(t, err)
	_, err = CallOwner[None](t.Context(), n1.Conn, subject, "n1", ownedRequest{To: "n1", Fail: true}, time.Minute)
	require.EqualError(t, err, "no room")
	sent, err := requests.NextMsg(time.Minute)
	require.NoError(t, err)
	assert.Equal(t, `{"to":"n1","fail":true}`, string(sent.Data))
}
