package invoke

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

type sendEvent = func(name string, event any) error

// invokeStreamed waits for the beginning of the response, so that a throttle is an ordinary error with its status.
func (s *Service) invokeStreamed(
	ctx context.Context, call *aws.Call, in *api.InvokeWithResponseStreamRequest,
) (*hosted.Events, error) {
	request, err := s.newRequest(ctx, call, &api.InvocationRequest{
		ClientContext: in.ClientContext,
		LogType:       in.LogType,
		Payload:       in.Payload,
		TenantId:      in.TenantId,
	})
	if err != nil {
		return nil, err
	}
	if resource.Value(in.InvocationType) == api.InvocationTypeDryRun {
		return &hosted.Events{
			Output: &api.InvokeWithResponseStreamResponse{StatusCode: new(int32(http.StatusNoContent))},
			Run:    func(context.Context, sendEvent) error { return nil },
		}, nil
	}

	running := s.invoker.start(ctx, request, true)
	var first part
	select {
	case <-ctx.Done():
		running.abandon()
		return nil, abandoned(ctx)
	case first = <-running.parts:
	case <-running.done:
		if running.err != nil {
			return nil, running.err
		}
		first.target = running.target
	}
	return &hosted.Events{
		Output: &api.InvokeWithResponseStreamResponse{
			StatusCode:      new(int32(http.StatusOK)),
			ExecutedVersion: new(first.target.Version.Version),
		},
		Run: func(ctx context.Context, send sendEvent) error { return sendResponse(ctx, request, running, send) },
	}, nil
}

func sendResponse(ctx context.Context, request lambdaapi.Request, running *invocation, send sendEvent) error {
	defer running.abandon()
	for {
		select {
		case <-ctx.Done():
			return abandoned(ctx)
		case p := <-running.parts:
			if err := sendChunks(p.data, send); err != nil {
				return err
			}
		case <-running.done:
			if running.err != nil {
				return running.err
			}
			return sendEnd(request, running.result, send)
		}
	}
}

func sendChunks(data []byte, send sendEvent) error {
	for chunk := range slices.Chunk(data, maxChunk) {
		if err := send("PayloadChunk", &api.InvokeResponseStreamUpdate{Payload: chunk}); err != nil {
			return err
		}
	}
	return nil
}

func sendEnd(request lambdaapi.Request, result *lambdaapi.Result, send sendEvent) error {
	end := &api.InvokeWithResponseStreamCompleteEvent{LogResult: logResult(request, result)}
	if result.FunctionError == "" {
		if err := sendChunks(result.Payload, send); err != nil {
			return err
		}
		return send("InvokeComplete", end)
	}
	var described struct {
		Type string `json:"errorType"`
	}
	_ = json.Unmarshal(result.Payload, &described) // a function may describe its error in any form
	end.ErrorCode = new(cmp.Or(described.Type, result.FunctionError))
	end.ErrorDetails = new(string(result.Payload))
	return send("InvokeComplete", end)
}
