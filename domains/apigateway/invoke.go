package apigateway

import (
	"context"
	"errors"
	"net/http"

	"github.com/mulgadc/spinifex/domains/apigateway/proxy"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/lambda"
)

// invoke calls Lambda as API Gateway, or as the integration's role.
func (s *Service) invoke(ctx context.Context, in proxy.Invocation) (proxy.InvocationResult, error) {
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
	if errors.Is(err, stsapi.ErrNotTrusted) {
		message := "API Gateway cannot assume the role " + in.Role + ". Check its trust policy."
		return proxy.InvocationResult{Status: http.StatusForbidden, Message: message}, nil
	}
	refusal, ok := errors.AsType[*aws.Error](err)
	if !ok {
		if ctx.Err() == nil {
			s.host.Log.Warn("cannot invoke the function of an API", "function", in.Function, "error", err)
		}
		return proxy.InvocationResult{}, err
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
