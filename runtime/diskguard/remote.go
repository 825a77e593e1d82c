package diskguard

import (
	"context"
	"encoding/json"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
)

const (
	// subject is where every daemon responds with the accounts that it rations.
	subject = "spinifex.disk.guard"
	// roomRequest has it make room for a removal first.
	roomRequest  = "make-room"
	responseWait = 500 * time.Millisecond
)

// Serve responds to RequestRoom and PollRationed until ctx ends.
func (g *Guard) Serve(ctx context.Context, conn *messaging.Conn) error {
	return conn.Answer(ctx, subject, func(request []byte) ([]byte, error) {
		if string(request) == roomRequest {
			g.makeRoom()
		}
		return json.Marshal(g.rationedHere())
	})
}

// RequestRoom asks all daemons to make room for writes that go directly to the store, and waits for one response.
// The writes may succeed without it, and earlier releases do not respond, so it ignores failures.
func RequestRoom(ctx context.Context, conn *messaging.Conn, nodeName string) {
	ctx, cancel := context.WithTimeout(ctx, responseWait)
	defer cancel()
	_, _ = conn.AskOwner(ctx, subject, nodeName, []byte(roomRequest))
}

// PollRationed learns which accounts the other daemons ration. It sends nothing unless space is short.
func (g *Guard) PollRationed(ctx context.Context, conn *messaging.Conn) {
	var all []string
	if isShort(g.disk()) {
		replies, err := conn.Survey(ctx, subject, nil, responseWait)
		if err != nil {
			return // the last result stays until the next poll
		}
		for _, reply := range replies {
			var accounts []string
			if json.Unmarshal(reply.Data, &accounts) == nil {
				all = append(all, accounts...)
			}
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.polled = all
}
