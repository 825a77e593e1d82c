package httpevent

import (
	"cmp"
	"encoding/base64"
	"mime"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Default is the name of the route and of the stage that match every request.
const Default = "$default"

const timeLayout = "02/Jan/2006:15:04:05 -0700"

// Request is an HTTP request and what its service has found out about it.
type Request struct {
	HTTP *http.Request
	Body []byte
	Time time.Time

	Account, APIID, RequestID string
	// RouteKey, such as "GET /pets/{id}", and Stage are Default if they are empty.
	RouteKey, Stage                string
	PathParameters, StageVariables map[string]string
	// Authorizer is encoded as requestContext.authorizer, unless it is nil.
	Authorizer any
	// Identity has further members of requestContext.identity in format 1.0, such as "userArn".
	Identity map[string]string
}

// EventV2 is an event of payload format 2.0.
type EventV2 struct {
	Version               string            `json:"version"`
	RouteKey              string            `json:"routeKey"`
	RawPath               string            `json:"rawPath"`
	RawQueryString        string            `json:"rawQueryString"`
	Cookies               []string          `json:"cookies,omitempty"`
	Headers               map[string]string `json:"headers"`
	QueryStringParameters map[string]string `json:"queryStringParameters,omitempty"`
	RequestContext        ContextV2         `json:"requestContext"`
	Body                  string            `json:"body,omitempty"`
	PathParameters        map[string]string `json:"pathParameters,omitempty"`
	IsBase64Encoded       bool              `json:"isBase64Encoded"`
	StageVariables        map[string]string `json:"stageVariables,omitempty"`
}

// ContextV2 is the requestContext of an EventV2.
type ContextV2 struct {
	AccountID    string `json:"accountId"`
	APIID        string `json:"apiId"`
	Authorizer   any    `json:"authorizer,omitempty"`
	DomainName   string `json:"domainName"`
	DomainPrefix string `json:"domainPrefix"`
	HTTP         HTTPV2 `json:"http"`
	RequestID    string `json:"requestId"`
	RouteKey     string `json:"routeKey"`
	Stage        string `json:"stage"`
	Time         string `json:"time"`
	TimeEpoch    int64  `json:"timeEpoch"`
}

// HTTPV2 is the member http of a ContextV2.
type HTTPV2 struct {
	Method    string `json:"method"`
	Path      string `json:"path"`
	Protocol  string `json:"protocol"`
	SourceIP  string `json:"sourceIp"`
	UserAgent string `json:"userAgent"`
}

// EventV1 is an event of payload format 1.0. Its absent members are null.
type EventV1 struct {
	Version                         string              `json:"version"`
	Resource                        string              `json:"resource"`
	Path                            string              `json:"path"`
	HTTPMethod                      string              `json:"httpMethod"`
	Headers                         map[string]string   `json:"headers"`
	MultiValueHeaders               map[string][]string `json:"multiValueHeaders"`
	QueryStringParameters           map[string]string   `json:"queryStringParameters"`
	MultiValueQueryStringParameters map[string][]string `json:"multiValueQueryStringParameters"`
	RequestContext                  ContextV1           `json:"requestContext"`
	PathParameters                  map[string]string   `json:"pathParameters"`
	StageVariables                  map[string]string   `json:"stageVariables"`
	Body                            *string             `json:"body"`
	IsBase64Encoded                 bool                `json:"isBase64Encoded"`
}

// ContextV1 is the requestContext of an EventV1.
type ContextV1 struct {
	AccountID         string             `json:"accountId"`
	APIID             string             `json:"apiId"`
	Authorizer        any                `json:"authorizer,omitempty"`
	DomainName        string             `json:"domainName"`
	DomainPrefix      string             `json:"domainPrefix"`
	ExtendedRequestID string             `json:"extendedRequestId"`
	HTTPMethod        string             `json:"httpMethod"`
	Identity          map[string]*string `json:"identity"`
	Path              string             `json:"path"`
	Protocol          string             `json:"protocol"`
	RequestID         string             `json:"requestId"`
	RequestTime       string             `json:"requestTime"`
	RequestTimeEpoch  int64              `json:"requestTimeEpoch"`
	ResourceID        string             `json:"resourceId"`
	ResourcePath      string             `json:"resourcePath"`
	Stage             string             `json:"stage"`
}

// V2 returns the event in payload format 2.0.
func (r Request) V2() *EventV2 {
	header := ForwardedHeader(r.HTTP)
	route := cmp.Or(r.RouteKey, Default)
	event := &EventV2{
		Version: "2.0", RouteKey: route, RawPath: r.HTTP.URL.EscapedPath(), RawQueryString: r.HTTP.URL.RawQuery,
		Headers:               map[string]string{},
		QueryStringParameters: map[string]string{},
		PathParameters:        r.PathParameters,
		StageVariables:        r.StageVariables,
	}
	for name, values := range header {
		event.Headers[strings.ToLower(name)] = strings.Join(values, ",")
	}
	if lines := header["Cookie"]; len(lines) > 0 {
		event.Headers["cookie"] = strings.Join(lines, "; ")
	}
	for cookie := range strings.SplitSeq(event.Headers["cookie"], ";") {
		if cookie = strings.TrimSpace(cookie); cookie != "" {
			event.Cookies = append(event.Cookies, cookie)
		}
	}
	for name, values := range query(r.HTTP.URL.RawQuery) {
		event.QueryStringParameters[name] = strings.Join(values, ",")
	}
	event.Body, event.IsBase64Encoded = EncodeBody(header, r.Body)
	domain, prefix := domainOf(r.HTTP)
	event.RequestContext = ContextV2{
		AccountID: r.Account, APIID: r.APIID, Authorizer: r.Authorizer, DomainName: domain, DomainPrefix: prefix,
		HTTP: HTTPV2{
			Method: r.HTTP.Method, Path: r.HTTP.URL.Path, Protocol: r.HTTP.Proto,
			SourceIP: SourceIP(r.HTTP), UserAgent: r.HTTP.UserAgent(),
		},
		RequestID: r.RequestID, RouteKey: route, Stage: cmp.Or(r.Stage, Default),
		Time: r.Time.UTC().Format(timeLayout), TimeEpoch: r.Time.UnixMilli(),
	}
	return event
}

// V1 returns the event in payload format 1.0.
func (r Request) V1() *EventV1 {
	header := ForwardedHeader(r.HTTP)
	route := cmp.Or(r.RouteKey, Default)
	resource := route[strings.IndexByte(route, ' ')+1:]
	parameters := query(r.HTTP.URL.RawQuery)
	event := &EventV1{
		Version: "1.0", Resource: resource, Path: r.HTTP.URL.Path, HTTPMethod: r.HTTP.Method,
		Headers: LastValues(header), MultiValueHeaders: header,
	}
	if len(parameters) > 0 {
		event.QueryStringParameters = LastValues(parameters)
		event.MultiValueQueryStringParameters = parameters
	}
	if len(r.PathParameters) > 0 {
		event.PathParameters = r.PathParameters
	}
	if len(r.StageVariables) > 0 {
		event.StageVariables = r.StageVariables
	}
	if len(r.Body) > 0 {
		event.Body = new("")
		*event.Body, event.IsBase64Encoded = EncodeBody(header, r.Body)
	}
	domain, prefix := domainOf(r.HTTP)
	event.RequestContext = ContextV1{
		AccountID: r.Account, APIID: r.APIID, Authorizer: r.Authorizer, DomainName: domain, DomainPrefix: prefix,
		ExtendedRequestID: r.RequestID, HTTPMethod: r.HTTP.Method, Identity: r.identity(), Path: r.HTTP.URL.Path,
		Protocol: r.HTTP.Proto, RequestID: r.RequestID,
		RequestTime: r.Time.UTC().Format(timeLayout), RequestTimeEpoch: r.Time.UnixMilli(),
		ResourceID: route, ResourcePath: resource, Stage: cmp.Or(r.Stage, Default),
	}
	return event
}

func (r Request) identity() map[string]*string {
	identity := map[string]*string{
		"accessKey": nil, "accountId": nil, "caller": nil, "cognitoAuthenticationProvider": nil,
		"cognitoAuthenticationType": nil, "cognitoIdentityId": nil, "cognitoIdentityPoolId": nil,
		"principalOrgId": nil, "user": nil, "userArn": nil,
		"sourceIp": new(SourceIP(r.HTTP)), "userAgent": new(r.HTTP.UserAgent()),
	}
	for name, value := range r.Identity {
		identity[name] = &value
	}
	return identity
}

// SourceIP returns the address of a request's peer.
func SourceIP(r *http.Request) string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr) // without an address there is none to report
	return host
}

func domainOf(r *http.Request) (name, prefix string) {
	name = (&url.URL{Host: r.Host}).Hostname()
	prefix, _, _ = strings.Cut(name, ".")
	return name, prefix
}

// ForwardedHeader returns a copy of a request's header as a proxy passes it on: with Host and X-Forwarded-For, -Port
// and -Proto, and without the fields of the connection.
func ForwardedHeader(r *http.Request) http.Header {
	header := make(http.Header, len(r.Header)+4)
	for name, values := range r.Header {
		if !isHopByHop(name) && name != "Expect" {
			header[name] = values[:len(values):len(values)]
		}
	}
	scheme, port := "http", 80
	if r.TLS != nil {
		scheme, port = "https", 443
	}
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok {
		port = local.Port
	}
	header.Set("Host", r.Host)
	header.Set("X-Forwarded-For", strings.Join(append(header["X-Forwarded-For"], SourceIP(r)), ", "))
	header.Set("X-Forwarded-Port", strconv.Itoa(port))
	header.Set("X-Forwarded-Proto", scheme)
	return header
}

// LastValues returns the last value of each name.
func LastValues(all map[string][]string) map[string]string {
	last := make(map[string]string, len(all))
	for name, values := range all {
		if len(values) > 0 {
			last[name] = values[len(values)-1]
		}
	}
	return last
}

// query decodes a query string. Unlike url.ParseQuery, it keeps semicolons and invalid escapes as they are.
func query(raw string) map[string][]string {
	unescape := func(text string) string {
		if decoded, err := url.QueryUnescape(text); err == nil {
			return decoded
		}
		return text
	}
	parameters := map[string][]string{}
	for pair := range strings.SplitSeq(raw, "&") {
		if name, value, _ := strings.Cut(pair, "="); pair != "" {
			name = unescape(name)
			parameters[name] = append(parameters[name], unescape(value))
		}
	}
	return parameters
}

// EncodeBody returns a body as an event has it: text as it is, and everything else in base64.
func EncodeBody(header http.Header, body []byte) (encoded string, isBase64 bool) {
	if len(body) == 0 || isText(header) && utf8.Valid(body) {
		return string(body), false
	}
	return base64.StdEncoding.EncodeToString(body), true
}

func isText(header http.Header) bool {
	if header.Get("Content-Encoding") != "" {
		return false
	}
	mediaType, _, _ := mime.ParseMediaType(header.Get("Content-Type")) // an invalid type is not text
	switch mediaType {
	case "application/json", "application/javascript", "application/xml":
		return true
	}
	return strings.HasPrefix(mediaType, "text/")
}
