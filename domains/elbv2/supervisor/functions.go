package supervisor

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/foundation/aws/httpevent"
)

const (
	// fetchWait is how long a request waits for room, and then for the control plane to fetch it.
	fetchWait = 10 * time.Second
	// functionMemory bounds the bodies of the requests in progress. Each counts at least its share of it.
	functionMemory = 32 << 20
)

// functions turns HAProxy's requests for Lambda targets into invocations, which the control plane carries out.
type functions struct {
	// socket is abstract, like Supervisor.authSocket.
	socket  string
	config  func() *dataplane.Config
	room    *semaphore.Weighted
	pending chan dataplane.Invocation
	// waiting has a chan []byte for the response, by Invocation.ID.
	waiting sync.Map
}

func newFunctions(config func() *dataplane.Config) *functions {
	return &functions{
		socket:  "elbv2-functions-" + rand.Text(),
		config:  config,
		room:    semaphore.NewWeighted(functionMemory),
		pending: make(chan dataplane.Invocation),
	}
}

// ServeHTTP answers a request that HAProxy or a health check has sent to the socket.
func (f *functions) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	weight := max(r.ContentLength, functionMemory/dataplane.MaxInvocations)
	if r.ContentLength < 0 {
		weight = dataplane.MaxFunctionPayload
	}
	g := f.config().FunctionGroup(r.Header.Get(dataplane.GroupHeader))
	ctx, cancel := context.WithTimeout(r.Context(), fetchWait)
	defer cancel()
	switch {
	case r.ContentLength > dataplane.MaxFunctionPayload:
		refuse(w, http.StatusRequestEntityTooLarge)
	case strings.EqualFold(r.Header.Get("Upgrade"), "websocket"):
		refuse(w, http.StatusBadRequest)
	case g == nil || f.room.Acquire(ctx, weight) != nil:
		refuse(w, http.StatusServiceUnavailable)
	default:
		defer f.room.Release(weight)
		f.forward(w, r, g)
	}
}

func refuse(w http.ResponseWriter, status int) {
	http.Error(w, fmt.Sprint(status, " ", http.StatusText(status)), status)
}

func (f *functions) forward(w http.ResponseWriter, r *http.Request, g *dataplane.Group) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, dataplane.MaxFunctionPayload))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		refuse(w, http.StatusRequestEntityTooLarge)
		return
	}
	if err != nil {
		refuse(w, http.StatusBadRequest)
		return
	}
	response, err := f.invoke(r.Context(), g, functionEvent(r, body, g))
	if err != nil {
		refuse(w, http.StatusBadGateway)
		return
	}
	response.Write(w)
}

// invoke waits for the function until ctx ends, which it does when HAProxy's idle timeout closes the connection.
func (f *functions) invoke(ctx context.Context, g *dataplane.Group, event any) (*httpevent.Response, error) {
	encoded, err := json.Marshal(event)
	if err != nil {
		return nil, err
	}
	invocation := dataplane.Invocation{ID: rand.Text(), Group: g.ID, Event: encoded}
	answered := make(chan []byte, 1)
	f.waiting.Store(invocation.ID, answered)
	defer f.waiting.Delete(invocation.ID)
	select {
	case f.pending <- invocation:
	case <-time.After(fetchWait):
		return nil, errors.New("the control plane is not fetching invocations")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// HAProxy may only half-close the connection, so the wait has a bound of its own.
	select {
	case payload := <-answered:
		return httpevent.ParseBalancer(payload, g.Function.MultiValue)
	case <-time.After(time.Duration(g.IdleTimeout)*time.Second + fetchWait):
		return nil, errors.New("the function has not responded")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// functionEvent returns AWS's event. Unlike API Gateway's, its path and query are not decoded.
func functionEvent(r *http.Request, body []byte, g *dataplane.Group) map[string]any {
	headers := map[string][]string{}
	if r.Host != "" {
		headers["host"] = []string{r.Host}
	}
	for name, values := range r.Header {
		if name != dataplane.GroupHeader && name != "Connection" {
			headers[strings.ToLower(name)] = values
		}
	}
	query := map[string][]string{}
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		if name, value, _ := strings.Cut(pair, "="); pair != "" {
			query[name] = append(query[name], value)
		}
	}
	event := map[string]any{
		"requestContext": map[string]any{"elb": map[string]string{"targetGroupArn": g.ARN}},
		"httpMethod":     r.Method,
		"path":           r.URL.EscapedPath(),
	}
	event["body"], event["isBase64Encoded"] = httpevent.EncodeBody(r.Header, body)
	if g.Function.MultiValue {
		event["multiValueHeaders"] = headers
		event["multiValueQueryStringParameters"] = query
	} else {
		event["headers"] = httpevent.LastValues(headers)
		event["queryStringParameters"] = httpevent.LastValues(query)
	}
	return event
}

// fetch hands the next invocation to the control plane.
func (f *functions) fetch(w http.ResponseWriter, r *http.Request) {
	select {
	case invocation := <-f.pending:
		if err := json.NewEncoder(w).Encode(invocation); err != nil {
			f.answer(invocation.ID, nil)
		}
	case <-time.After(dataplane.Heartbeat):
	case <-r.Context().Done():
	}
}

// respond takes a function's response from the control plane.
func (f *functions) respond(w http.ResponseWriter, r *http.Request) {
	payload, err := io.ReadAll(http.MaxBytesReader(w, r.Body, dataplane.MaxFunctionPayload))
	if err != nil {
		payload = nil
	}
	f.answer(r.PathValue("id"), payload)
}

func (f *functions) answer(id string, payload []byte) {
	if answered, found := f.waiting.LoadAndDelete(id); found {
		answered.(chan []byte) <- payload
	}
}
