package engine

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

type object = map[string]any

// Request asks for text, as OpenAI's API does. It has either Messages or a Prompt, which gets no chat template.
type Request struct {
	Model    string    `json:"model"`
	Messages []Message `json:"messages,omitzero"`
	Prompt   string    `json:"prompt,omitzero"`
	Sampling
	Tools []Tool `json:"tools,omitempty"`
	// ToolChoice is "", "auto", "none" or "required"; see ForceTool.
	ToolChoice     string          `json:"tool_choice,omitzero"`
	ParallelTools  *bool           `json:"parallel_tool_calls,omitzero"`
	ResponseFormat *ResponseFormat `json:"response_format,omitzero"`
}

// Sampling says how tokens are chosen.
type Sampling struct {
	MaxTokens        *int32   `json:"max_tokens,omitzero"`
	Temperature      *float32 `json:"temperature,omitzero"`
	TopP             *float32 `json:"top_p,omitzero"`
	TopK             *int32   `json:"top_k,omitzero"`
	MinP             *float32 `json:"min_p,omitzero"`
	Seed             *int64   `json:"seed,omitzero"`
	PresencePenalty  *float32 `json:"presence_penalty,omitzero"`
	FrequencyPenalty *float32 `json:"frequency_penalty,omitzero"`
	ReasoningEffort  string   `json:"reasoning_effort,omitzero"`
	Stop             Strings  `json:"stop,omitempty"`
}

// Strings are one string or a list of them in JSON.
type Strings []string

// UnmarshalJSON implements json.Unmarshaler.
func (s *Strings) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		*s = Strings{""}
		return json.Unmarshal(b, &(*s)[0])
	}
	return json.Unmarshal(b, (*[]string)(s))
}

// Message is one turn of a conversation.
type Message struct {
	Role       string     `json:"role"`
	Name       string     `json:"name,omitzero"`
	Content    Content    `json:"content"`
	ToolCalls  []ToolCall `json:"tool_calls,omitempty"`
	ToolCallID string     `json:"tool_call_id,omitzero"`
}

// Content is a string or a list of parts in JSON.
type Content []Part

// Part is a text or an image.
type Part struct {
	Type  string `json:"type"`
	Text  string `json:"text,omitzero"`
	Image struct {
		URL string `json:"url"`
	} `json:"image_url,omitzero"`
	// Guarded singles the part out for a guardrail.
	Guarded bool `json:"-"`
}

// Text makes a part.
func Text(text string) Part { return Part{Type: "text", Text: text} }

// Image makes a part.
func Image(mediaType string, data []byte) Part {
	p := Part{Type: "image_url"}
	p.Image.URL = "data:" + mediaType + ";base64," + base64.StdEncoding.EncodeToString(data)
	return p
}

// Say makes a message of a text.
func Say(role, text string) Message { return Message{Role: role, Content: Content{Text(text)}} }

// String joins the texts.
func (c Content) String() string {
	texts := make([]string, len(c))
	for i, p := range c {
		texts[i] = p.Text
	}
	return strings.Join(texts, "\n")
}

// MarshalJSON prefers a string, which every chat template takes.
func (c Content) MarshalJSON() ([]byte, error) {
	if slices.ContainsFunc(c, func(p Part) bool { return p.Type != "text" }) {
		return json.Marshal([]Part(c))
	}
	return json.Marshal(c.String())
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *Content) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		*c = Content{Text("")}
		return json.Unmarshal(b, &(*c)[0].Text)
	}
	return json.Unmarshal(b, (*[]Part)(c))
}

// Tool is a function that the model may call.
type Tool struct {
	Type     string   `json:"type"`
	Function Function `json:"function"`
}

// Function describes a tool. Parameters is a JSON schema.
type Function struct {
	Name        string `json:"name"`
	Description string `json:"description,omitzero"`
	Parameters  any    `json:"parameters,omitzero"`
	Strict      *bool  `json:"strict,omitzero"`
}

// ToolCall is a call of a tool or, in a Delta, a piece of one. The first piece has the ID and the name.
type ToolCall struct {
	Index    int    `json:"index"`
	ID       string `json:"id,omitzero"`
	Type     string `json:"type,omitzero"`
	Function struct {
		Name      string `json:"name,omitzero"`
		Arguments string `json:"arguments"`
	} `json:"function"`
}

// Call makes a ToolCall.
func Call(id, name string, arguments any) ToolCall {
	c := ToolCall{ID: id, Type: "function"}
	c.Function.Name, c.Function.Arguments = name, JSON(arguments)
	return c
}

// Input returns the arguments, or nil if the model has not written a JSON object.
func (c ToolCall) Input() (input map[string]any) {
	d := json.NewDecoder(strings.NewReader(cmp.Or(c.Function.Arguments, "{}")))
	d.UseNumber()
	if d.Decode(&input) != nil {
		return nil
	}
	return input
}

// JSON encodes a value that was decoded from JSON or built of plain types, which cannot fail.
func JSON(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // models read this
	_ = e.Encode(v)
	return strings.TrimSuffix(b.String(), "\n")
}

// ResponseFormat constrains the answer.
type ResponseFormat struct {
	Type   string `json:"type"`
	Schema struct {
		Name   string          `json:"name"`
		Schema json.RawMessage `json:"schema"`
	} `json:"json_schema,omitzero"`
}

// Schema asks for JSON that follows a schema.
func Schema(schema string) *ResponseFormat {
	f := &ResponseFormat{Type: "json_schema"}
	f.Schema.Name, f.Schema.Schema = "answer", json.RawMessage(schema)
	return f
}

// ForceTool makes the model call one tool. Not every engine takes a name as the choice.
func (r *Request) ForceTool(name string) {
	r.Tools = slices.DeleteFunc(r.Tools, func(t Tool) bool { return t.Function.Name != name })
	r.ToolChoice = "required"
}

// Invalid is the error for a request that is the caller's fault.
func Invalid(format string, args ...any) *aws.Error {
	return &aws.Error{Code: "ValidationException", Status: http.StatusBadRequest, Message: fmt.Sprintf(format, args...)}
}

// Bounds of a request.
const (
	maxTools = 128
	maxStops = 2500
)

// Check validates a request for a model.
func (r *Request) Check(m *catalog.Model) error {
	temperature, topP := resource.Value(r.Temperature), resource.Value(r.TopP)
	switch {
	case m.Task != catalog.Chat:
		return Invalid("This action doesn't support the model that you provided: its task is %s.", m.Task)
	case (len(r.Messages) == 0) == (r.Prompt == ""):
		return Invalid("The request must have either messages or a prompt.")
	case r.MaxTokens != nil && *r.MaxTokens < 1:
		return Invalid("The maximum number of tokens must be at least 1.")
	case m.Context > 0 && int64(resource.Value(r.MaxTokens)) > m.Context:
		return Invalid("The maximum tokens you requested exceeds the model limit of %d.", m.Context)
	case !(temperature >= 0 && temperature <= 2 && topP >= 0 && topP <= 1):
		return Invalid("The temperature must be from 0 to 2, and top_p from 0 to 1.")
	case len(r.Tools) > maxTools || len(r.Stop) > maxStops:
		return Invalid("A request can have at most %d tools and %d stop sequences.", maxTools, maxStops)
	case r.Prompt != "" && len(r.Tools) > 0:
		return Invalid("Tools need messages, not a prompt.")
	case !slices.Contains([]string{"", "auto", "none", "required"}, r.ToolChoice):
		return Invalid("The tool choice must be auto, none, required or a tool.")
	case r.ToolChoice == "required" && len(r.Tools) == 0:
		return Invalid("The tool choice does not match any tool in the request.")
	}
	for i, message := range r.Messages {
		if !slices.Contains([]string{"system", "developer", "user", "assistant", "tool"}, message.Role) {
			return Invalid("messages.%d: the role must be system, developer, user, assistant or tool.", i)
		}
		for _, p := range message.Content {
			switch {
			case p.Type == "text" && p.Image.URL == "":
			case p.Type != "image_url" || !strings.HasPrefix(p.Image.URL, "data:image/"):
				return Invalid("messages.%d: content must be text, or an image in a data: URL.", i)
			case !m.Images:
				return Invalid("This model doesn't support the image content block that you provided.")
			}
		}
	}
	return nil
}
