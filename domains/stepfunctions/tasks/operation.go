package tasks

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/mulgadc/spinifex/domains/stepfunctions/asl"
	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonvalue"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/sdkcall"
)

// callOperation calls the target's operation with the attempt's parameters.
func (a *attempt) callOperation(ctx context.Context) (jsonvalue.Value, error) {
	out, err := a.send(ctx, a.as, a.target.op, a.params)
	if err != nil {
		return jsonvalue.Value{}, err
	}
	result, err := encodeOutput(a.target.resource, a.target.op, out)
	if err != nil || a.target.resource.Kind != asl.ResourceOptimized {
		return result, err
	}
	return a.withMetadata(result, out)
}

// callAction calls any operation of the target's service. Its result has no metadata.
func (a *attempt) callAction(
	ctx context.Context, as aws.Identity, action string, params ...jsonvalue.Member,
) (jsonvalue.Value, error) {
	op, err := a.runner.catalog.Find(a.target.service, action)
	if err != nil {
		return jsonvalue.Value{}, fmt.Errorf("find %s:%s: %w", a.target.service, action, err)
	}
	out, err := a.send(ctx, as, op, jsonvalue.Object(params...))
	if err != nil {
		return jsonvalue.Value{}, err
	}
	return encodeOutput(a.target.resource, op, out)
}

func (a *attempt) send(
	ctx context.Context, as aws.Identity, op sdkcall.Operation, params jsonvalue.Value,
) (any, error) {
	in, err := decodeInput(op, params)
	if err != nil {
		return nil, err
	}
	setObjectBody(in, params)
	op.SupplyToken(in, a.token())
	return a.invoke(ctx, as, op.Served.Service, op.Served.Name, in)
}

func (a *attempt) invoke(ctx context.Context, as aws.Identity, service, operation string, in any) (any, error) {
	out, err := a.invokeReadOnly(ctx, as, service, operation, in)
	a.noteCall(err)
	return out, err
}

// invokeReadOnly makes a preparatory call, which does not count as an effect.
func (a *attempt) invokeReadOnly(
	ctx context.Context, as aws.Identity, service, operation string, in any,
) (out any, err error) {
	out, a.requestID, err = a.runner.deps.Cloud.InvokeAsClient(ctx, as, service, operation, in)
	return out, err
}

// token is the attempt's client token.
func (a *attempt) token() string { return sdkcall.Token(a.call.AttemptID) }

// withMetadata adds the HTTP status and headers that the output would have had at the gateway.
func (a *attempt) withMetadata(result jsonvalue.Value, out any) (jsonvalue.Value, error) {
	head := &responseHead{header: http.Header{}}
	if err := a.target.op.API.Encode(head, a.target.op.Model.Name, out, a.requestID); err != nil {
		return result, err
	}
	header := head.header
	header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	for _, name := range []string{"x-amzn-RequestId", "x-amz-crc32"} { // paths are case-sensitive
		if values := header.Values(name); values != nil {
			header.Del(name)
			header[name] = values
		}
	}
	a.addFrontEndHeaders(header)
	all := headerValue(header)
	var first []jsonvalue.Member
	for _, member := range all.Members() {
		first = append(first, jsonvalue.Field(member.Key, member.Value.Items()[0]))
	}
	metadata := jsonvalue.Object(
		jsonvalue.Field("AllHttpHeaders", all),
		jsonvalue.Field("HttpHeaders", jsonvalue.Object(first...)),
		jsonvalue.Field("HttpStatusCode", jsonvalue.Int(head.status)),
	)
	result = result.With("SdkHttpMetadata", metadata)
	return result.With("SdkResponseMetadata", jsonvalue.Object(textField("RequestId", a.requestID))), nil
}

// addFrontEndHeaders adds the headers that AWS's servers send besides those of the API's model, in their spelling. A
// path that selects a missing header would fail the execution.
func (a *attempt) addFrontEndHeaders(header http.Header) {
	switch a.target.op.Served.Service {
	case "lambda":
		trace := fmt.Sprintf("Root=1-%08x-%08x%016x;Sampled=0", time.Now().Unix(), rand.Uint32(), rand.Uint64())
		header.Set("X-Amzn-Trace-Id", cmp.Or(a.as.TraceHeader, trace))
		header.Set("Content-Type", "application/json")
		header.Set("Connection", "keep-alive")
		maps.Copy(header, http.Header{"x-amzn-Remapped-Content-Length": {"0"}})
	case "dynamodb":
		header.Set("Connection", "keep-alive")
		header.Set("Server", "Server")
	case "sns", "sqs", "states":
		maps.Copy(header, http.Header{"connection": {"keep-alive"}})
	}
}

// responseHead keeps a response's status and header, and discards its body.
type responseHead struct {
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (h *responseHead) Header() http.Header { return h.header }

// WriteHeader implements http.ResponseWriter.
func (h *responseHead) WriteHeader(status int) { h.status = status }

// Write implements http.ResponseWriter.
func (h *responseHead) Write(body []byte) (int, error) { return len(body), nil }
