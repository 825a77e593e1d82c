package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
)

// errorResponse is the response of a process that failed to handle a request.
type errorResponse struct {
	Error string `json:"error,omitzero"`
}

// CallOwner sends a request to a node, or to one process ("<node>/<role>"), and waits up to timeout for the response.
// It ignores the responses of other nodes' roles. An error of the remote handler is returned with its text unchanged.
func CallOwner[Response any](
	ctx context.Context, conn *messaging.Conn, subject, owner string, request any, timeout time.Duration,
) (response Response, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return response, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("%s did not respond within %v", owner, timeout))
	defer cancel()
	reply, err := conn.AskOwner(ctx, subject, owner, body)
	if err != nil {
		return response, err
	}
	var failure errorResponse
	if err := json.Unmarshal(reply, &failure); err != nil {
		return response, fmt.Errorf("decode the response from %s: %w", owner, err)
	}
	if failure.Error != "" {
		return response, errors.New(failure.Error)
	}
	if err := json.Unmarshal(reply, &response); err != nil {
		return response, fmt.Errorf("decode the response from %s: %w", owner, err)
	}
	return response, nil
}

// ServeOwner serves the requests of CallOwner until ctx ends. Every subscriber receives every request, so it handles
// only those for which isOwner returns true.
func ServeOwner[Request, Response any](
	ctx context.Context, conn *messaging.Conn, subject string,
	isOwner func(Request) bool, handle func(context.Context, Request) (Response, error),
) error {
	return conn.Answer(ctx, subject, func(body []byte) ([]byte, error) {
		var request Request
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, fmt.Errorf("decode the request: %w", err)
		}
		if !isOwner(request) {
			return nil, nil
		}
		response, err := handle(ctx, request)
		if err != nil {
			return json.Marshal(errorResponse{Error: err.Error()})
		}
		return json.Marshal(response)
	})
}
