package dialect

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
)

// maxTexts are embedded or ranked in one request.
const maxTexts = 2048

// Job is a parsed request for embeddings or a ranking.
type Job func(context.Context, engine.Client) (Object, engine.Usage, error)

// ParseJob reads the body for a model whose task is embedding or reranking.
func ParseJob(task string, body []byte, reply Reply) (Job, error) {
	if task == catalog.Rerank {
		return parseRerank(body)
	}
	var in embedRequest
	if err := decode(body, &in); err != nil {
		return nil, err
	}
	texts := slices.Concat(in.Input, in.Texts, in.InputText)
	return func(ctx context.Context, c engine.Client) (Object, engine.Usage, error) {
		vectors, used, err := c.Embed(ctx, texts)
		if err != nil {
			return nil, used, err
		}
		if in.Dimensions != 0 && in.Dimensions != len(vectors[0]) {
			return nil, used, engine.Invalid("The embeddings of this model have %d dimensions.", len(vectors[0]))
		}
		return in.answer(vectors, used, reply), used, nil
	}, cmp.Or(checkTexts(texts), in.check(len(texts)))
}

func checkTexts(texts []string) error {
	if len(texts) == 0 || len(texts) > maxTexts || slices.Contains(texts, "") {
		return malformed(fmt.Sprintf("expected 1 to %d texts, none of them empty", maxTexts))
	}
	return nil
}

// embedRequest has the members of OpenAI, Cohere and Titan, in this order.
type embedRequest struct {
	Input       engine.Strings
	Model, User string
	Encoding    string `json:"encoding_format"`
	Dimensions  int

	Texts engine.Strings
	// InputType is required by Cohere. The engines embed queries and documents alike.
	InputType string   `json:"input_type"`
	Types     []string `json:"embedding_types"`
	Truncate  string

	InputText engine.Strings
	Normalize *bool
}

func (in *embedRequest) check(texts int) error {
	switch {
	case texts != max(len(in.Input), len(in.Texts), 1):
		return malformed("expected either input, texts or one inputText")
	case in.Encoding != "" && in.Encoding != "float" && in.Encoding != "base64":
		return malformed("encoding_format must be float or base64")
	case in.Types != nil && !slices.Equal(in.Types, []string{"float"}):
		return malformed("embedding_types must be float")
	case in.Truncate != "" && in.Truncate != "NONE", in.Normalize != nil && !*in.Normalize:
		return malformed("truncate must be NONE, and normalize true")
	}
	return nil
}

func (in *embedRequest) answer(vectors [][]float32, used engine.Usage, reply Reply) Object {
	switch {
	case len(in.InputText) > 0:
		return Object{"embedding": vectors[0], "inputTextTokenCount": used.Input}
	case in.Types != nil:
		return Object{"id": reply.ID, "texts": in.Texts, "response_type": "embeddings_by_type", "embeddings": Object{"float": vectors}}
	case len(in.Texts) > 0:
		return Object{"id": reply.ID, "texts": in.Texts, "response_type": "embeddings_floats", "embeddings": vectors}
	}
	data := make([]Object, len(vectors))
	for i, v := range vectors {
		data[i] = Object{"object": "embedding", "index": i, "embedding": v}
		if in.Encoding == "base64" {
			data[i]["embedding"], _ = binary.Append(nil, binary.LittleEndian, v) // fails only for other types
		}
	}
	return withUsage(Object{"object": "list", "model": reply.Model, "data": data}, used)
}

func parseRerank(body []byte) (Job, error) {
	var in struct {
		Model, Query string
		Documents    []string
		Top          uint `json:"top_n"`
		Version      int  `json:"api_version"`
	}
	err := decode(body, &in)
	return func(ctx context.Context, c engine.Client) (Object, engine.Usage, error) {
		ranks, used, err := c.Rerank(ctx, in.Query, in.Documents)
		return Object{"results": ranks[:min(uint(len(ranks)), cmp.Or(in.Top, maxTexts))]}, used, err
	}, cmp.Or(err, checkTexts(in.Documents), checkTexts([]string{in.Query}))
}
