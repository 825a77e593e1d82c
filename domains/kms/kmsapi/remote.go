package kmsapi

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	types "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/seal"
)

const (
	remoteTimeout = 10 * time.Second
	// Sealing contexts of the two directions.
	requestContext  = "kms call"
	responseContext = "kms response to "
)

// RemoteMethod carries a gateway's KMS calls to a daemon. Both bodies are sealed: the request because it asserts an
// identity, and the response because it contains a data key.
func RemoteMethod() rpc.Method[string, string] {
	return rpc.Method[string, string]{
		Subject:  "spinifex.kms.call",
		From:     []rpc.Role{rpc.Gateway},
		Request:  rpc.Raw[string]{},
		Response: rpc.Envelope[string]{Field: "sealed"},
		Parallel: 64,
		Timeout:  remoteTimeout,
	}
}

// RemoteRequest is one KMS operation on behalf of an identity.
type RemoteRequest struct {
	Identity aws.Identity `json:"identity"`
	// Key is Identity.Caller.Key, which is not encoded with the call.
	Key       *aws.CallerKey  `json:"key,omitempty"`
	Operation string          `json:"operation"`
	Input     json.RawMessage `json:"input"`
	// Expires bounds the time in which a recorded request can be replayed.
	Expires time.Time `json:"expires"`
}

type remoteResponse struct {
	Output json.RawMessage `json:"output,omitempty"`
	Error  *aws.Error      `json:"error,omitempty"`
}

// NewRemote returns the Keys of a service that runs in the gateway, whose process may have no daemon.
func NewRemote(endpoint rpc.Endpoint, sealer *seal.Sealer) Keys {
	return client{call: remote{endpoint: endpoint, sealer: sealer}.call}
}

type remote struct {
	endpoint rpc.Endpoint
	sealer   *seal.Sealer
}

func (r remote) call(ctx context.Context, as aws.Identity, operation string, in, out any) (any, error) {
	input, err := json.Marshal(in)
	if err != nil {
		return nil, fmt.Errorf("encode kms %s: %w", operation, err)
	}
	request := RemoteRequest{Identity: as, Operation: operation, Input: input, Expires: time.Now().Add(5 * time.Minute)}
	if as.Caller != nil {
		request.Key = as.Caller.Key
	}
	sealed, err := sealJSON(r.sealer, request, requestContext)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()
	method := RemoteMethod()
	switch operation {
	case types.OpDecrypt, types.OpDescribeKey, types.OpEncrypt, types.OpGenerateDataKey:
		method.Resend = time.Second // they change nothing, and the daemon that NATS picks may be lost
	}
	reply, err := method.Call(ctx, r.endpoint, sealed)
	if err != nil {
		return nil, aws.Unavailable("KMS is unavailable; try again.").WithCause(err)
	}
	var response remoteResponse
	if err := openJSON(r.sealer, reply, responseContext+sealed, &response); err != nil {
		return nil, err
	}
	if response.Error != nil {
		return nil, response.Error
	}
	if err := json.Unmarshal(response.Output, out); err != nil {
		return nil, fmt.Errorf("decode the response to kms %s: %w", operation, err)
	}
	return out, nil
}

// RemoteHandler returns the daemon's side of RemoteMethod. run returns an operation's output or its client error.
func RemoteHandler(
	sealer *seal.Sealer, run func(context.Context, RemoteRequest) (any, *aws.Error),
) rpc.Handler[string, string] {
	return func(ctx context.Context, _, sealed string) (string, error) {
		var request RemoteRequest
		if err := openJSON(sealer, sealed, requestContext, &request); err != nil {
			return "", err
		}
		if time.Now().After(request.Expires) {
			return "", fmt.Errorf("the kms call expired at %s; check the nodes' clocks", request.Expires)
		}
		if request.Identity.Caller != nil {
			request.Identity.Caller.Key = request.Key
		}
		out, failure := run(ctx, request)
		output, err := json.Marshal(out)
		if err != nil {
			return "", fmt.Errorf("encode the response to kms %s: %w", request.Operation, err)
		}
		return sealJSON(sealer, remoteResponse{Output: output, Error: failure}, responseContext+sealed)
	}
}

func sealJSON(sealer *seal.Sealer, message any, context string) (string, error) {
	plain, err := json.Marshal(message)
	if err != nil {
		return "", fmt.Errorf("encode a kms message: %w", err)
	}
	return sealer.Seal(plain, context)
}

func openJSON(sealer *seal.Sealer, sealed, context string, message any) error {
	plain, err := sealer.OpenToken(sealed, context)
	if err != nil {
		return fmt.Errorf("open a kms message: %w", err)
	}
	if err := json.Unmarshal(plain, message); err != nil {
		return fmt.Errorf("decode a kms message: %w", err)
	}
	return nil
}
