package ochre

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/dialect"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/bedrock"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/bounds/buffers"
	"github.com/mulgadc/spinifex/foundation/lazyregexp"
	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
)

const (
	// openAIBase is where Bedrock has the same API.
	openAIBase = "/openai/v1/"
	// signedLimit bounds a body that has to be read before its sender is known.
	signedLimit = 1 << 20
	// maxBodyWait is how long a piece of a body waits for memory.
	maxBodyWait = 30 * time.Second
)

// openAIRoute is a path of the API. task is that of its models, "" for the listing.
type openAIRoute struct{ method, path, name, task string }

var openAIRoutes = []openAIRoute{
	{http.MethodPost, "chat/completions", "ChatCompletions", catalog.Chat},
	{http.MethodPost, "completions", "Completions", catalog.Chat},
	{http.MethodPost, "embeddings", "Embeddings", catalog.Embedding},
	{http.MethodPost, "rerank", "Rerank", catalog.Rerank},
	{http.MethodGet, "models", "Models", ""},
}

// apiKey is an access key, its secret and perhaps a session token. Nothing else is taken for an id, which is logged.
var apiKey = lazyregexp.New(`^(?i:Bearer) +([A-Z0-9]{20}):([^:]+):?(.*)$`)

func refusal(status int, code, message string) error {
	return &aws.Error{Status: status, Code: code, Message: message}
}

// memoryGate is a hosted.Gate that can wait for the memory to parse a body, and holds it until the request ends.
type memoryGate interface {
	ReserveModelRequest(ctx context.Context, body []byte) error
}

// openAIExchange is one request.
type openAIExchange struct {
	service *Service
	w       http.ResponseWriter
	r       *http.Request
	gate    hosted.Gate
	// body counts in held for the account, which is "" before authentication.
	held    *buffers.Budget
	account string
	body    []byte
	// streaming means that the answer has begun, and has any error as its last event.
	streaming bool
}

func (s *Service) openAIMounts() []hosted.Mount {
	limit := int(memorylimit.ProcessBudgets().OpenAIBodies)
	held := buffers.New(limit, memorylimit.AccountShare(limit))
	return []hosted.Mount{{Prefix: openAIBase, Service: api.Service, Serve: func(w http.ResponseWriter, r *http.Request, gate hosted.Gate) {
		x := &openAIExchange{service: s, w: w, r: r, gate: gate, held: held}
		defer func() { held.Release(x.account, len(x.body)) }()
		if err := x.serve(r.Context()); err != nil && !x.streaming {
			x.send(cmp.Or(told(err).Status, http.StatusBadRequest), x.explain(err))
		}
	}}}
}

func (x *openAIExchange) send(status int, body dialect.Object) {
	x.w.Header().Set("Content-Type", contentJSON)
	x.w.WriteHeader(status)
	_ = json.NewEncoder(x.w).Encode(body) // the client has left
}

// explain logs the cause of an error and returns the rest in OpenAI's form.
func (x *openAIExchange) explain(err error) dialect.Object {
	e, kind := told(err), "invalid_request_error"
	if e.Status >= http.StatusInternalServerError || e.Status == http.StatusFailedDependency {
		if kind = "server_error"; x.r.Context().Err() == nil {
			x.service.deps.Host.Log.Warn("model request failed", "error", err)
		}
	}
	return dialect.Object{"error": dialect.Object{"message": e.Message, "type": kind, "code": e.Code, "param": nil}}
}

// Write takes a piece of the request's body. Only what has arrived counts, so a slow sender holds nobody up.
func (x *openAIExchange) Write(p []byte) (int, error) {
	ctx, cancel := context.WithTimeout(x.r.Context(), maxBodyWait)
	defer cancel()
	// An unknown length counts as no rest: the largest body would need the account's whole share to be free.
	rest := int(min(x.r.ContentLength, bodyLimit)) - len(x.body) - len(p)
	if !x.held.Take(ctx, x.account, len(p), rest) {
		return 0, aws.Unavailable("The gateway has too many large requests in progress; try again.")
	}
	x.body = append(x.body, p...)
	return len(p), nil
}

func (x *openAIExchange) read(limit int64) error {
	n, err := io.Copy(x, io.LimitReader(x.r.Body, limit+1))
	if n > limit {
		return refusal(http.StatusRequestEntityTooLarge, "RequestEntityTooLarge",
			fmt.Sprintf("The body can be at most %d bytes.", limit))
	}
	return err
}

// authenticate also reads the body.
func (x *openAIExchange) authenticate(ctx context.Context) (*aws.Call, error) {
	header := x.r.Header.Get("Authorization")
	if strings.HasPrefix(header, "AWS4-") {
		if err := x.read(signedLimit); err != nil {
			return nil, err
		}
		return x.gate.Signed(ctx, x.body)
	}
	key := apiKey.FindStringSubmatch(header)
	if key == nil {
		return nil, refusal(http.StatusUnauthorized, "invalid_api_key",
			"The API key must be ACCESS_KEY_ID:SECRET_ACCESS_KEY, followed by :SESSION_TOKEN for a session.")
	}
	call, err := x.gate.Secret(ctx, hosted.Key{ID: key[1], SessionToken: key[3]}, key[2])
	if err != nil {
		return nil, err
	}
	x.account = call.Account
	return call, x.read(bodyLimit)
}

func (x *openAIExchange) serve(ctx context.Context) error {
	rest := strings.TrimPrefix(x.r.URL.Path, openAIBase)
	at := slices.IndexFunc(openAIRoutes, func(r openAIRoute) bool {
		return r.method == x.r.Method && (r.path == rest || r.task == "" && strings.HasPrefix(rest, r.path+"/"))
	})
	if at < 0 {
		served := each(openAIRoutes, func(r openAIRoute) string { return r.method + " " + r.path })
		return refusal(http.StatusNotFound, "unknown_url", "This endpoint serves "+strings.Join(served, ", ")+".")
	}
	route := openAIRoutes[at]
	x.gate.Name(route.name)
	call, err := x.authenticate(ctx)
	if err != nil {
		return err
	}
	if route.task == "" {
		_, id, _ := strings.Cut(rest, "/")
		return x.listModels(ctx, id)
	}
	if memory, ok := x.gate.(memoryGate); ok {
		if err := memory.ReserveModelRequest(ctx, x.body); err != nil {
			return err
		}
	}
	t, err := x.target()
	if err == nil {
		err = x.infer(ctx, call, route, t)
	}
	x.gate.Audit(ctx, hosted.Event{Action: route.name, Resources: t.resources(call), ReadOnly: true, Data: true}, err)
	return err
}

func (x *openAIExchange) target() (target, error) {
	var in struct {
		Model  string
		Stream bool
		Tier   string `json:"service_tier"`
	}
	if json.Unmarshal(bytes.TrimPrefix(x.body, []byte("\ufeff")), &in) != nil || in.Model == "" {
		return target{}, engine.Invalid("The body must be a JSON object that names a model.")
	}
	header := func(name string) string { return resource.Clip(x.r.Header.Get("X-Amzn-Bedrock-" + name)) }
	t := target{
		action: actionInvoke, model: resource.Clip(in.Model),
		guardrail: header("GuardrailIdentifier"), version: header("GuardrailVersion"), trace: header("Trace"),
	}
	if in.Tier != "auto" {
		t.tier = resource.Clip(in.Tier)
	}
	if in.Stream {
		t.action = actionStream
	}
	return t, nil
}

func (x *openAIExchange) infer(ctx context.Context, call *aws.Call, route openAIRoute, t target) error {
	v, err := x.service.authorize(ctx, call, route.name, t, x.gate.Permit)
	switch {
	case errors.Is(err, errNoModel), errors.Is(err, errSystemProfile):
		return refusal(http.StatusNotFound, "model_not_found", told(err).Message)
	case err != nil:
		return err
	case v.model.Task != route.task:
		return engine.Invalid("The task of the model %s is %s, not %s.", v.model.ID, v.model.Task, route.task)
	case t.action == actionStream:
		err = x.stream(ctx, v)
		v.reportFailure(err)
		return err
	}
	body, _, err := v.answer(ctx, x.body, dialect.ParseOpenAI)
	v.reportFailure(err)
	if err == nil {
		x.send(http.StatusOK, body)
	}
	return err
}

func (x *openAIExchange) stream(ctx context.Context, v *invocation) error {
	read, w, err := v.generateFrom(ctx, x.body, dialect.ParseOpenAI)
	if err != nil {
		return err
	}
	x.w.Header().Set("Content-Type", "text/event-stream")
	x.w.Header().Set("Cache-Control", "no-cache")
	send := func(data string) error {
		_, err := io.WriteString(x.w, "data: "+data+"\n\n")
		return cmp.Or(err, http.NewResponseController(x.w).Flush())
	}
	x.streaming = true
	last := "[DONE]"
	if err = v.stream(read, w, send); err != nil {
		last = engine.JSON(x.explain(err))
	}
	_ = send(last) // the client has left
	return err
}

// listModels answers all models, or the one with an id.
func (x *openAIExchange) listModels(ctx context.Context, id string) error {
	need := aws.Permission{Action: "bedrock:ListFoundationModels", Resource: "*"}
	if err := x.gate.Permit(ctx, need, aws.ResourcePolicy{}); err != nil {
		return err
	}
	shared, err := x.service.records.Read(ctx, catalog.Scope)
	if err != nil {
		return resource.StoreError(api.Service, err)
	}
	view := func(m *catalog.Model) dialect.Object {
		return dialect.Object{"id": m.ID, "object": "model", "created": m.Added.Unix(), "owned_by": m.Provider()}
	}
	switch m := catalog.Find(shared, id); {
	case id == "":
		x.send(http.StatusOK, dialect.Object{"object": "list", "data": append([]dialect.Object{}, each(catalog.All(shared), view)...)})
	case m != nil:
		x.send(http.StatusOK, view(m))
	default:
		return refusal(http.StatusNotFound, "model_not_found", told(errNoModel).Message)
	}
	return nil
}
