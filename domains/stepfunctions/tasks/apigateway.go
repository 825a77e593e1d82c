package tasks

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/apigateway/apigatewayapi"
	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonvalue"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

const apiFields = "ApiEndpoint Method Stage Path Headers QueryParameters RequestBody AllowNullValues AuthType"

// invokeAPI calls one of the cloud's own APIs. The endpoint only supplies the API's ID, and is never resolved.
func (a *attempt) invokeAPI(ctx context.Context) (none jsonvalue.Value, err error) {
	m, err := parseMessage(a.params)
	if err != nil {
		return none, err
	}
	id, domain, _ := strings.Cut(strings.TrimPrefix(text(a.params.At("ApiEndpoint")), "https://"), ".")
	if id == "" || !strings.HasPrefix(domain, hosted.ExecuteAPILabel+".") || strings.Contains(id+domain, "/") {
		return none, invalidField("ApiEndpoint")
	}
	request := apigatewayapi.Request{
		As: a.as, API: strings.ToLower(id), Method: m.method, Path: apiPath(a.params), Query: m.query, Header: m.header,
		MaxResponseBytes: MaxResultBytes + 1,
	}
	switch text(a.params.At("AuthType")) {
	case "", "NO_AUTH":
	case "IAM_ROLE":
		request.Signed = true
	case "RESOURCE_POLICY":
		machine, _ := aws.ParseARN(a.as.SourceARN)
		request.Signed = true
		request.As = a.asService()
		request.As.Account = machine.Account
		request.As.NeedsPolicy = true
	default:
		return none, invalidField("AuthType")
	}
	if !m.body.IsNull() {
		if text(a.params.At("AllowNullValues")) != "true" {
			m.body = withoutNulls(m.body)
		}
		request.Body = []byte(m.body.String())
		setDefault(request.Header, "Content-Type", "application/json")
	}
	response, err := a.runner.deps.InvokeAPI(ctx, request)
	a.noteCall(err)
	if err != nil {
		return none, err
	}
	header := http.Header{"Date": {time.Now().UTC().Format(http.TimeFormat)}}
	maps.Copy(header, response.Header)
	return responseResult("ApiGateway.", response.Status, header, response.Body)
}

// apiPath returns the escaped path with the stage. It keeps the escapes that the Path already has.
func apiPath(params jsonvalue.Value) string {
	path := "/" + strings.TrimPrefix(text(params.At("Path")), "/")
	if stage := text(params.At("Stage")); stage != "" && stage != "$default" {
		path = "/" + stage + path
	}
	plain, err := url.PathUnescape(path)
	if err != nil {
		plain = path
	}
	return (&url.URL{Path: plain, RawPath: path}).EscapedPath()
}

// withoutNulls removes the members that are null, at any depth.
func withoutNulls(v jsonvalue.Value) jsonvalue.Value {
	switch v.Kind() {
	case jsonvalue.KindObject:
		var members []jsonvalue.Member
		for _, member := range v.Members() {
			if !member.Value.IsNull() {
				members = append(members, jsonvalue.Field(member.Key, withoutNulls(member.Value)))
			}
		}
		return jsonvalue.Object(members...)
	case jsonvalue.KindArray:
		var items []jsonvalue.Value
		for _, item := range v.Items() {
			items = append(items, withoutNulls(item))
		}
		return jsonvalue.Array(items...)
	}
	return v
}
