package apigateway

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/mulgadc/spinifex/domains/apigateway/proxy"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

// invokeCall is for a gateway in a process without a daemon, which cannot assume roles or call other services.
func invokeCall() rpc.Method[proxy.Invocation, proxy.InvocationResult] {
	return rpc.Method[proxy.Invocation, proxy.InvocationResult]{
		Subject:  "spinifex.apigateway.invoke",
		Route:    rpc.AnyDaemon,
		From:     []rpc.Role{rpc.Gateway},
		Request:  rpc.Gob[proxy.Invocation]{},
		Response: rpc.ValueOnly[proxy.InvocationResult]{Codec: rpc.Gob[proxy.InvocationResult]{}},
		Parallel: 512,
		Timeout:  30 * time.Second,
	}
}

func (s *Service) invoke(ctx context.Context, in proxy.Invocation) (proxy.InvocationResult, error) {
	if s.hasDaemon.Load() {
		return s.serveInvoke(ctx, "", in)
	}
	return invokeCall().Call(ctx, s.host.RPC, in)
}

// serveInvoke calls Lambda. Its errors are part of the result, so that a gateway always gets a response.
func (s *Service) serveInvoke(ctx context.Context, _ string, in proxy.Invocation) (proxy.InvocationResult, error) {
	client := s.host.Client(aws.Identity{
		Service:     servicePrincipal,
		Account:     in.Account,
		SourceARN:   in.SourceARN,
		NeedsPolicy: true,
		Role:        in.Role,
		SessionName: "BackplaneAssumeRoleSession",
	})
	request := &lambda.InvocationRequest{FunctionName: &in.Function, Payload: in.Payload}
	out, err := aws.Invoke[lambda.InvocationResponse](ctx, client, lambda.Service, lambda.OpInvoke, request)
	if err == nil {
		return proxy.InvocationResult{Status: http.StatusOK, Failed: out.FunctionError != nil, Payload: out.Payload}, nil
	}
	refusal, ok := errors.AsType[*aws.Error](err)
	if !ok {
		if ctx.Err() == nil {
			s.host.Log.Warn("cannot invoke the function of an API", "function", in.Function, "error", err)
		}
		return proxy.InvocationResult{Status: http.StatusServiceUnavailable, Message: "Lambda is unavailable."}, nil
	}
	status := max(refusal.Status, http.StatusBadRequest)
	switch refusal.Code {
	case lambda.CodeTooManyRequestsException:
		status = http.StatusTooManyRequests
	case lambda.CodeResourceNotFoundException:
		status = http.StatusNotFound
	}
	return proxy.InvocationResult{Status: status, Message: refusal.Message}, nil
}
