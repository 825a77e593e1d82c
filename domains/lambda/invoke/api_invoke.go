package invoke

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/compat"
)

const (
	// maxEventPayload is the limit of an asynchronous invocation's event.
	maxEventPayload = 1 << 20
	// maxClientContext limits the client context in base64.
	maxClientContext = 3583
	invokeAction     = "lambda:InvokeFunction"
)

// Operations returns the operations of a Service, which may be nil for their metadata.
func Operations(s *Service) []aws.Operation {
	streamed := aws.NewOperation(lambdaapi.SigningName, api.OpInvokeWithResponseStream, true, nil, s.invokeStreamed)
	streamed.NewOutput = func() any { return &api.InvokeWithResponseStreamResponse{} }
	operations := []aws.Operation{aws.NewOperation(lambdaapi.SigningName, api.OpInvoke, true, nil, s.invoke), streamed}
	for i := range operations {
		op := &operations[i]
		op.InGateway = true
		op.Transfers = true // the function's timeout bounds the call
		op.DataEvent = true
		op.Guard = s.guard
		op.Resources = invokedARN
	}
	return operations
}

// invokedARN names the function for the audit log.
func invokedARN(call *aws.Call, in any) []string {
	function, qualifier := resource.Member(in, "FunctionName"), resource.Member(in, "Qualifier")
	name, err := lambdaapi.ParseName(call.Region, call.Account, function, qualifier)
	if err != nil {
		return nil
	}
	return []string{name.ARN()}
}

type targetKey struct{}

// guard authorizes an invocation with one read of the function, and passes the Target to the handler.
func (s *Service) guard(ctx context.Context, call *aws.Call, in any, may aws.Permit) (context.Context, error) {
	reading, cancel := context.WithDeadline(ctx, call.Deadline)
	defer cancel()
	function, qualifier := resource.Member(in, "FunctionName"), resource.Member(in, "Qualifier")
	facts, target, err := s.functions.ResolveInvocation(reading, call, function, qualifier)
	if err != nil {
		return nil, err
	}
	conditions := map[string][]string{"lambda:InvokedViaFunctionUrl": {"false"}}
	for name, value := range facts.Tags {
		key := strings.ToLower("aws:ResourceTag/" + name) // tags may differ in case only
		conditions[key] = append(conditions[key], value)
	}
	need := aws.Permission{Action: invokeAction, Resource: facts.ARN, Conditions: conditions}
	if err := may(reading, need, facts.Policy); err != nil {
		return nil, err
	}
	if facts.Missing != nil {
		return nil, facts.Missing
	}
	return context.WithValue(ctx, targetKey{}, target), nil
}

func (s *Service) invoke(
	ctx context.Context, call *aws.Call, in *api.InvocationRequest,
) (*api.InvocationResponse, error) {
	request, err := s.newRequest(ctx, call, in)
	if err != nil {
		return nil, err
	}
	switch resource.Value(in.InvocationType) {
	case api.InvocationTypeDryRun:
		return &api.InvocationResponse{StatusCode: new(int32(http.StatusNoContent))}, nil
	case api.InvocationTypeEvent:
		ctx, cancel := context.WithDeadline(ctx, call.Deadline)
		defer cancel()
		// As on AWS, only a synchronous invocation has a client context and a log tail.
		request.ClientContext = ""
		request.Tail = false
		if err := s.events.Enqueue(ctx, request); err != nil {
			return nil, err
		}
		return &api.InvocationResponse{StatusCode: new(int32(http.StatusAccepted))}, nil
	}

	running := s.invoker.start(ctx, request, false)
	select {
	case <-ctx.Done():
		return nil, abandoned(ctx)
	case <-running.done:
	}
	if running.err != nil {
		return nil, running.err
	}
	return &api.InvocationResponse{
		StatusCode:      new(int32(http.StatusOK)),
		ExecutedVersion: new(running.target.Version.Version),
		FunctionError:   resource.Optional(running.result.FunctionError),
		LogResult:       logResult(request, running.result),
		Payload:         running.result.Payload,
	}, nil
}

// abandoned is the error for a caller that no longer waits. It wraps the context's cause.
func abandoned(ctx context.Context) error {
	failure := &aws.Error{
		Code:    "RequestTimeout",
		Status:  http.StatusRequestTimeout,
		Message: "The caller has stopped waiting. The function continues to run.",
	}
	return failure.WithCause(context.Cause(ctx))
}

func logResult(request lambdaapi.Request, result *lambdaapi.Result) *string {
	if !request.Tail {
		return nil
	}
	return new(base64.StdEncoding.EncodeToString(result.LogTail))
}

// newRequest validates the input of an invocation that guard has authorized.
func (s *Service) newRequest(
	ctx context.Context, call *aws.Call, in *api.InvocationRequest,
) (lambdaapi.Request, error) {
	request := lambdaapi.Request{
		Target:       ctx.Value(targetKey{}).(*lambdaapi.Target),
		RequestID:    call.RequestID,
		TraceID:      call.TraceHeader,
		Tail:         resource.Value(in.LogType) == api.LogTypeTail,
		Payload:      in.Payload,
		RespondEarly: true,
	}
	limit := maxPayload
	if resource.Value(in.InvocationType) == api.InvocationTypeEvent {
		limit = maxEventPayload
	}
	switch {
	case in.TenantId != nil:
		return request, unsupported("TenantId")
	case in.DurableExecutionName != nil:
		return request, unsupported("DurableExecutionName")
	case len(in.Payload) > limit:
		failure := tooLarge(limit)
		if s.host.Compat.Keeps(compat.EarlierResponses) {
			failure.Code = api.CodeRequestTooLargeException
		}
		return request, failure
	case len(in.Payload) == 0:
		request.Payload = []byte("{}")
	case !json.Valid(in.Payload):
		reason := json.Unmarshal(in.Payload, new(json.RawMessage))
		return request, invalidContent(fmt.Sprintf("Could not parse request body into json: %v", reason))
	}
	var err error
	request.ClientContext, err = decodeClientContext(resource.Value(in.ClientContext))
	return request, err
}

// decodeClientContext returns the JSON on one line, because the Runtime API passes it in a header.
func decodeClientContext(encoded string) (string, error) {
	if encoded == "" {
		return "", nil
	}
	if len(encoded) > maxClientContext {
		return "", invalidContent(fmt.Sprintf("Client context must be at most %d bytes in Base64.", maxClientContext))
	}
	decoded, err := base64.StdEncoding.DecodeString(encoded)
	var object map[string]json.RawMessage
	if err != nil || json.Unmarshal(decoded, &object) != nil || object == nil {
		return "", invalidContent("Client context must be a valid Base64-encoded JSON object.")
	}
	var compact bytes.Buffer
	err = json.Compact(&compact, decoded)
	return compact.String(), err
}

func invalidContent(message string) *aws.Error {
	return &aws.Error{Code: api.CodeInvalidRequestContentException, Status: http.StatusBadRequest, Message: message}
}

func unsupported(parameter string) *aws.Error {
	return aws.Errorf(api.CodeInvalidParameterValueException, "%s is not supported. Leave it out.", parameter)
}

// tooLarge returns the error that AWS sends and callers test for. Its API model names RequestTooLargeException instead.
func tooLarge(limit int) *aws.Error {
	return &aws.Error{
		Code:    "RequestEntityTooLargeException",
		Status:  http.StatusRequestEntityTooLarge,
		Message: fmt.Sprintf("Request must be smaller than %d bytes for the InvokeFunction operation", limit+1),
	}
}
