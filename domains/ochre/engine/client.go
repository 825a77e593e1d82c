package engine

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// maxAnswer bounds what is kept of one answer of an engine, in bytes.
const maxAnswer = 32 << 20

// The routes that answer with a stream.
const (
	chatRoute       = "/v1/chat/completions"
	completionRoute = "/v1/completions"
)

// Client talks to the engine of a model.
type Client struct {
	Model     *catalog.Model
	Transport http.RoundTripper
}

// Usage counts the tokens of a request.
type Usage struct {
	Input  int32 `json:"prompt_tokens"`
	Output int32 `json:"completion_tokens"`
}

// failure is the error for an engine that has broken down. An *aws.Error stays as it is.
func failure(cause error) error {
	if _, told := errors.AsType[*aws.Error](cause); told {
		return cause
	}
	e := aws.Error{Code: "ModelErrorException", Status: http.StatusFailedDependency,
		Message: "The model's engine failed while processing the request. Try your request again."}
	return e.WithCause(cause)
}

// fault is an error as engines write it, with or without an envelope.
type fault struct {
	Message string
	Code    any
	Error   *fault
}

func (f *fault) explain(status int) error {
	f = cmp.Or(f.Error, f)
	// llama.cpp takes the blame for an input that is longer than an encoder's context.
	if status == http.StatusBadRequest || status == http.StatusUnprocessableEntity || fmt.Sprint(f.Code) == "400" ||
		strings.Contains(f.Message, "too large to process") {
		return Invalid("The model returned the following errors: %.1000s", f.Message)
	}
	return failure(fmt.Errorf("the engine returned an error, status %d", status)) // its message may quote the prompt
}

func (c Client) send(ctx context.Context, method, route string, body io.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://localhost"+route, body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	// llama.cpp closes the connection after a stream without announcing it, which would lose the next request.
	req.Close = route == chatRoute || route == completionRoute
	return c.Transport.RoundTrip(req)
}

// post returns the body of a successful answer.
func (c Client) post(ctx context.Context, route string, body []byte) (io.ReadCloser, error) {
	resp, err := c.send(ctx, http.MethodPost, route, bytes.NewReader(body))
	if err != nil {
		return nil, failure(err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	var f fault
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&f) // the status is enough
	return nil, f.explain(resp.StatusCode)
}

func (c Client) call(ctx context.Context, route string, in, out any) error {
	body, err := c.post(ctx, route, []byte(JSON(in)))
	if err != nil {
		return err
	}
	defer body.Close()
	if err := json.NewDecoder(io.LimitReader(body, maxAnswer)).Decode(out); err != nil {
		return failure(err)
	}
	return nil
}

// CountTokens returns the length of a request's prompt.
func (c Client) CountTokens(ctx context.Context, r Request) (int, error) {
	c.adapt(&r)
	return Of(c.Model).countTokens(ctx, c, &r)
}

// Embed returns a vector for each text.
func (c Client) Embed(ctx context.Context, texts []string) ([][]float32, Usage, error) {
	var out struct {
		Data []struct {
			Index     uint
			Embedding []float32
		}
		Usage Usage
	}
	if err := c.call(ctx, "/v1/embeddings", object{"model": c.Model.ID, "input": texts}, &out); err != nil {
		return nil, Usage{}, err
	}
	vectors := make([][]float32, len(texts))
	for _, d := range out.Data {
		if d.Index < uint(len(texts)) {
			vectors[d.Index] = d.Embedding
		}
	}
	if slices.ContainsFunc(vectors, func(v []float32) bool { return len(v) == 0 || len(v) != len(vectors[0]) }) {
		return nil, out.Usage, failure(errors.New("an embedding is missing"))
	}
	return vectors, out.Usage, nil
}

// Rank is how well a document answers a query, from 0 to 1.
type Rank struct {
	Index int     `json:"index"`
	Score float64 `json:"relevance_score"`
}

// Rerank scores documents, and returns the best first.
func (c Client) Rerank(ctx context.Context, query string, documents []string) ([]Rank, Usage, error) {
	var out struct {
		Results []Rank
		Usage   struct {
			Total int32 `json:"total_tokens"`
		}
	}
	err := c.call(ctx, "/v1/rerank", object{"model": c.Model.ID, "query": query, "documents": documents}, &out)
	if c.Model.Engine == catalog.LlamaCPP { // it answers logits
		for i, r := range out.Results {
			out.Results[i].Score = 1 / (1 + math.Exp(-r.Score))
		}
	}
	slices.SortStableFunc(out.Results, func(a, b Rank) int { return cmp.Compare(b.Score, a.Score) })
	return out.Results, Usage{Input: out.Usage.Total}, err
}
