package dialect

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/mulgadc/spinifex/domains/ochre/engine"
	rt "github.com/mulgadc/spinifex/foundation/aws/api/bedrockruntime"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// ParseConverse translates the input of Converse.
func ParseConverse(in *rt.ConverseRequest) (r engine.Request, err error) {
	if len(in.PromptVariables) > 0 {
		return r, engine.Invalid("Prompt variables need a managed prompt, which this cloud does not have.")
	}
	if len(in.Messages) == 0 || *in.Messages[0].Role != "user" {
		return r, engine.Invalid("A conversation must start with a user message. " +
			"Try again with a conversation that starts with a user message.")
	}
	system := rt.Message{Role: new("system")}
	for _, b := range in.System {
		system.Content = append(system.Content, rt.ContentBlock{Text: b.Text, GuardContent: b.GuardContent, CachePoint: b.CachePoint})
	}
	for i, m := range append([]rt.Message{system}, in.Messages...) {
		if i > 0 && len(m.Content) == 0 {
			return r, engine.Invalid("The content field in the Message object at messages.%d is empty. "+
				"Add a ContentBlock object to the content field and try again.", i-1)
		}
		t := turn{Message: engine.Message{Role: *m.Role}}
		for j, b := range m.Content {
			if i > 0 && b.Text != nil && isBlank(*m.Role, *b.Text) {
				return r, engine.Invalid("The text field in the ContentBlock object at messages.%d.content.%d "+
					"is blank. Add text to the text field, and try again.", i-1, j)
			}
			if err := t.addConverse(b); err != nil {
				return r, err
			}
		}
		r.Messages = append(r.Messages, t.messages()...)
	}
	if c := in.InferenceConfig; c != nil {
		r.Sampling = engine.Sampling{MaxTokens: c.MaxTokens, Temperature: c.Temperature, TopP: c.TopP, Stop: c.StopSequences}
	}
	if extra := in.AdditionalModelRequestFields; extra != nil {
		err = decode([]byte(engine.JSON(extra)), &r.Sampling)
	}
	if f := resource.Value(in.OutputConfig).TextFormat; f != nil && f.Structure.JsonSchema != nil {
		r.ResponseFormat = engine.Schema(*f.Structure.JsonSchema.Schema)
	}
	return r, cmp.Or(err, addTools(&r, resource.Value(in.ToolConfig)))
}

// isBlank accepts any text of the assistant, because clients send responses back. These can have white space before a
// tool call, or no text at all if the model spent its tokens on reasoning.
func isBlank(role, text string) bool {
	return role != "assistant" && strings.TrimSpace(text) == ""
}

func addTools(r *engine.Request, c rt.ToolConfiguration) error {
	for _, t := range c.Tools {
		if t.SystemTool != nil {
			return engine.Invalid("This model doesn't support system tools.")
		}
		if spec := t.ToolSpec; spec != nil {
			r.Tools = append(r.Tools, engine.Tool{Type: "function", Function: engine.Function{Name: *spec.Name,
				Description: resource.Value(spec.Description), Parameters: spec.InputSchema.Json, Strict: spec.Strict}})
		}
	}
	if choice := resource.Value(c.ToolChoice); choice.Any != nil {
		r.ToolChoice = "required"
	} else if choice.Tool != nil {
		r.ForceTool(*choice.Tool.Name)
	}
	return nil
}

func (t *turn) addConverse(b rt.ContentBlock) error {
	switch {
	case b.Text != nil:
		t.Content = append(t.Content, engine.Text(*b.Text))
	case b.GuardContent != nil && b.GuardContent.Text != nil:
		t.Content = append(t.Content, engine.Part{Type: "text", Text: *b.GuardContent.Text.Text, Guarded: true})
	case b.Image != nil && b.Image.Source.Bytes != nil:
		t.Content = append(t.Content, engine.Image("image/"+*b.Image.Format, b.Image.Source.Bytes))
	case b.Document != nil:
		return t.addDocument(b.Document)
	case b.ToolUse != nil:
		t.ToolCalls = append(t.ToolCalls, engine.Call(*b.ToolUse.ToolUseId, *b.ToolUse.Name, b.ToolUse.Input))
	case b.ToolResult != nil:
		var inner turn
		for _, c := range b.ToolResult.Content {
			if c.Json != nil {
				c.Text = new(engine.JSON(c.Json))
			}
			if err := inner.addConverse(rt.ContentBlock{Text: c.Text, Image: c.Image, Document: c.Document}); err != nil {
				return err
			}
		}
		t.result(*b.ToolResult.ToolUseId, inner.Content, resource.Value(b.ToolResult.Status) == "error")
	case b.CachePoint != nil, b.ReasoningContent != nil: // engines cache every prefix; templates drop earlier reasoning
	default:
		return engine.Invalid("This model supports content blocks of text, documents and images as bytes, and tools.")
	}
	return nil
}

func (t *turn) addDocument(d *rt.DocumentBlock) error {
	text := cmp.Or(resource.Value(d.Source.Text), strings.TrimPrefix(string(d.Source.Bytes), "\ufeff"))
	plain := slices.Contains([]string{"", "txt", "md", "csv", "html"}, resource.Value(d.Format))
	if !plain || text == "" || !utf8.ValidString(text) || resource.Value(resource.Value(d.Citations).Enabled) {
		return engine.Invalid("This model supports documents in txt, md, csv or html, as text or UTF-8 bytes, without citations.")
	}
	t.Content = append(t.Content, engine.Text("Document "+*d.Name+": "+resource.Value(d.Context)+"\n"+text))
	return nil
}

// ConverseOutput is a whole answer. It leaves out a call that the model has not finished.
func ConverseOutput(r engine.Result) *rt.ConverseOutput {
	m := &rt.Message{Role: new("assistant")}
	if r.Reasoning != "" {
		thought := &rt.ReasoningContentBlock{ReasoningText: &rt.ReasoningTextBlock{Text: &r.Reasoning}}
		m.Content = append(m.Content, rt.ContentBlock{ReasoningContent: thought})
	}
	if r.Text != "" || len(r.Calls) == 0 {
		m.Content = append(m.Content, rt.ContentBlock{Text: &r.Text})
	}
	for _, c := range r.Calls {
		if input := c.Input(); input != nil {
			use := &rt.ToolUseBlock{ToolUseId: &c.ID, Name: &c.Function.Name, Input: input}
			m.Content = append(m.Content, rt.ContentBlock{ToolUse: use})
		}
	}
	return &rt.ConverseOutput{Message: m}
}

// ConverseUsage counts the tokens of an answer.
func ConverseUsage(u engine.Usage) *rt.TokenUsage {
	return &rt.TokenUsage{InputTokens: &u.Input, OutputTokens: &u.Output, TotalTokens: new(u.Input + u.Output)}
}

// ConverseEvents writes the events of ConverseStream. After an error of Send it sends no more.
type ConverseEvents struct {
	Send func(name string, event any) error

	blocks
	begun bool
	err   error
}

func (e *ConverseEvents) send(name string, event any) {
	if !e.begun {
		e.begun, e.err = true, e.Send("messageStart", &rt.MessageStartEvent{Role: new("assistant")})
	}
	if e.err == nil {
		e.err = e.Send(name, event)
	}
}

func (e *ConverseEvents) closeBlock(index int32) {
	if index >= 0 {
		e.send("contentBlockStop", &rt.ContentBlockStopEvent{ContentBlockIndex: &index})
	}
}

// Delta sends a piece of the answer.
func (e *ConverseEvents) Delta(d engine.Delta) error {
	for _, p := range e.cut(d) {
		if p.opens {
			e.closeBlock(p.index - 1)
		}
		if p.call.ID != "" {
			start := &rt.ContentBlockStart{ToolUse: &rt.ToolUseBlockStart{ToolUseId: &p.call.ID, Name: &p.call.Function.Name}}
			e.send("contentBlockStart", &rt.ContentBlockStartEvent{ContentBlockIndex: &p.index, Start: start})
		}
		var delta rt.ContentBlockDelta
		switch p.kind {
		case textBlock:
			delta.Text = &p.text
		case reasoningBlock:
			delta.ReasoningContent = &rt.ReasoningContentBlockDelta{Text: &p.text}
		case toolBlock:
			delta.ToolUse = &rt.ToolUseBlockDelta{Input: &p.text}
		}
		e.send("contentBlockDelta", &rt.ContentBlockDeltaEvent{ContentBlockIndex: &p.index, Delta: &delta})
	}
	return e.err
}

// End sends the last events.
func (e *ConverseEvents) End(stop string, metadata *rt.ConverseStreamMetadataEvent) error {
	e.closeBlock(e.count - 1)
	e.send("messageStop", &rt.MessageStopEvent{StopReason: &stop})
	e.send("metadata", metadata)
	return e.err
}
