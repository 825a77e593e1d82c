package tasks

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/eventbridge/connectionapi"
	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonvalue"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/outbound"
)

const httpFields = "ApiEndpoint Method Authentication InvocationConfig Headers QueryParameters RequestBody Transform"

// invokeHTTP sends a request with a connection's credentials. It follows no redirect, which could take them elsewhere.
func (a *attempt) invokeHTTP(ctx context.Context) (none jsonvalue.Value, err error) {
	ctx, cancel := context.WithTimeout(ctx, httpTimeout)
	defer cancel()
	public, err := a.buildRequest(&connectionapi.Connection{})
	if err != nil {
		return none, err
	}
	connection, err := a.openConnection(ctx)
	if err != nil {
		return none, err
	}
	sent, err := a.buildRequest(connection)
	if err != nil {
		return none, err
	}
	shown := public
	if a.call.RevealSecrets {
		shown = sent
	}
	if a.call.Inspect {
		a.result.HTTP = shown
	}
	request, err := http.NewRequestWithContext(ctx, sent.Method, sent.URL, strings.NewReader(sent.RequestBody))
	if err != nil {
		return none, invalidField("ApiEndpoint")
	}
	request.Header = sent.RequestHeader
	a.acted = true
	response, err := a.runner.deps.Transport.RoundTrip(request)
	if err != nil {
		return none, socketFailure(err)
	}
	defer response.Body.Close()
	connection.Observe(response.StatusCode)
	body, err := io.ReadAll(io.LimitReader(response.Body, MaxResultBytes+1))
	if err != nil {
		return none, socketFailure(err)
	}
	header := http.Header{}
	for name, values := range response.Header {
		header[strings.ToLower(name)] = values
	}
	shown.StatusCode = response.StatusCode
	shown.Protocol = response.Proto
	shown.ResponseHeader = header
	shown.ResponseBody = string(body)
	if response.StatusCode/100 == 2 && isBinaryType(response.Header.Get("Content-Type")) {
		return none, failf(errRuntime, "The response has a binary content type, which is not supported.")
	}
	return responseResult("States.Http.StatusCode.", response.StatusCode, header, body)
}

// isBinaryType reports whether AWS rejects a response with this content type, whatever its body.
func isBinaryType(contentType string) bool {
	contentType = strings.ToLower(contentType)
	family, _, _ := strings.Cut(contentType, "/")
	return isOneOf(family, "audio image video") || strings.HasPrefix(contentType, "application/octet-stream")
}

// buildRequest merges the parameters with a connection's, which take precedence.
func (a *attempt) buildRequest(connection *connectionapi.Connection) (*HTTPExchange, error) {
	m, err := parseMessage(a.params)
	if err != nil {
		return nil, err
	}
	endpoint, err := parseEndpoint(text(a.params.At("ApiEndpoint")))
	if err != nil {
		return nil, err
	}
	if len(m.query)+len(connection.Query) > 0 {
		query, err := url.ParseQuery(endpoint.RawQuery)
		if err != nil {
			return nil, invalidField("ApiEndpoint")
		}
		maps.Copy(query, m.query)
		maps.Copy(query, connection.Query)
		endpoint.RawQuery = query.Encode()
	}
	maps.Copy(m.header, connection.Header)
	for name := range strings.FieldsSeq(framingHeaders) {
		m.header.Del(name)
	}
	setDefault(m.header, "User-Agent", "Amazon|StepFunctions|HttpInvoke|"+a.runner.deps.Region)
	if len(connection.Body) > 0 && m.method != http.MethodGet && m.method != http.MethodHead {
		if !m.body.IsNull() && m.body.Kind() != jsonvalue.KindObject {
			return nil, invalidParameters("The connection has body parameters, so 'RequestBody' must be an object")
		}
		for _, key := range slices.Sorted(maps.Keys(connection.Body)) {
			m.body = m.body.With(key, jsonvalue.String(connection.Body[key]))
		}
	}
	body, contentType, err := encodeBody(m.body, a.params.At("Transform"))
	if body != "" {
		setDefault(m.header, "Content-Type", contentType)
	}
	return &HTTPExchange{Method: m.method, URL: endpoint.String(), RequestHeader: m.header, RequestBody: body}, err
}

// parseEndpoint rejects the parts of a URL that could lead elsewhere than a condition on states:HTTPEndpoint allows.
func parseEndpoint(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.Fragment != "" ||
		slices.Contains(strings.Split(u.Path, "/"), "..") {
		return nil, invalidParameters("The field 'ApiEndpoint' must be an HTTPS URL without a user, a fragment or '..'")
	}
	return u, nil
}

// openConnection authorizes the task and returns its credentials.
func (a *attempt) openConnection(ctx context.Context) (*connectionapi.Connection, error) {
	current := text(a.params.At("InvocationConfig", "ConnectionArn"))
	earlier := text(a.params.At("Authentication", "ConnectionArn"))
	if (current == "") == (earlier == "") {
		return nil, invalidParameters("Exactly one of 'InvocationConfig' and 'Authentication' needs a ConnectionArn")
	}
	may, err := a.runner.deps.Cloud.Permit(ctx, a.as)
	if err != nil {
		return nil, err
	}
	err = may(ctx, aws.Permission{
		Action:   "states:InvokeHTTPEndpoint",
		Resource: a.call.Caller.StateMachineARN,
		Conditions: map[string][]string{
			"states:HTTPEndpoint": {text(a.params.At("ApiEndpoint"))},
			"states:HTTPMethod":   {text(a.params.At("Method"))},
		},
	}, aws.ResourcePolicy{})
	if denial, ok := errors.AsType[*aws.Error](err); ok && !isTransient(err) {
		return nil, &Failure{Name: "States.Http.AccessDenied", Cause: denial.Message}
	}
	if err != nil {
		return nil, err
	}
	connection, err := a.runner.deps.Connections.OpenConnection(ctx, a.as.Account, cmp.Or(current, earlier), may)
	if refusal, ok := errors.AsType[*aws.Error](err); ok {
		name := strings.TrimSuffix(refusal.Code, "Exception")
		if isTransient(err) {
			name = "InternalError"
		}
		failure := &Failure{Name: "Events.ConnectionResource." + name, Cause: refusal.Message}
		return nil, errors.Join(failure, err) // Run looks for an outage in err
	}
	return connection, err
}

// socketFailure leaves out the error's text, which may contain a secret or describe the node's network.
func socketFailure(err error) *Failure {
	const name = "States.Http.Socket"
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case errors.Is(err, outbound.ErrDenied):
		return failf(name, "The endpoint is not permitted: %v.", outbound.ErrDenied)
	case errors.Is(err, context.DeadlineExceeded):
		return failf(name, "The endpoint did not respond in time.")
	case untrusted:
		return failf(name, "The endpoint has a certificate that the node does not trust.")
	}
	return failf(name, "The connection to the endpoint failed.")
}
