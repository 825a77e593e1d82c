package engine

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// adapt fits a request to the model, and reports whether the answer will be the JSON of prompted tools.
//
// A chat template that knows no tools drops them silently. Such a model is told of them in the prompt, and a schema
// makes it answer with a well-formed call or a reply.
func (c Client) adapt(r *Request) (prompted bool) {
	r.Model = c.Model.ID
	if c.Model.PromptsTools() && r.ToolChoice != "required" {
		r.Tools = slices.DeleteFunc(slices.Clone(r.Tools), r.justAnswered)
	}
	if r.ToolChoice == "none" || len(r.Tools) == 0 {
		r.Tools, r.ToolChoice, r.ParallelTools = nil, "", nil
	}
	if !c.Model.PromptsTools() {
		return false
	}
	r.Messages = spellOutCalls(r.Messages)
	if len(r.Tools) == 0 {
		return false
	}
	instruction, schema := r.describeTools()
	if r.Messages[0].Role == "system" {
		instruction, r.Messages = r.Messages[0].Content.String()+"\n\n"+instruction, r.Messages[1:]
	}
	r.Messages = append([]Message{Say("system", instruction)}, r.Messages...)
	r.Tools, r.ToolChoice, r.ParallelTools, r.ResponseFormat = nil, "", nil, Schema(schema)
	return true
}

// justAnswered reports whether the conversation ends with a result of the tool. A model that was not trained on tools
// would copy its last call for ever.
func (r *Request) justAnswered(t Tool) bool {
	for _, m := range slices.Backward(r.Messages) {
		if m.Role != "tool" {
			return slices.ContainsFunc(m.ToolCalls, func(c ToolCall) bool { return c.Function.Name == t.Function.Name })
		}
	}
	return false
}

// spellOutCalls turns calls and their results into plain turns.
func spellOutCalls(messages []Message) (plain []Message) {
	for _, m := range messages {
		content := slices.Clone(m.Content)
		for _, c := range m.ToolCalls {
			call := fmt.Sprintf("I call the function %s with %s.", c.Function.Name, c.Function.Arguments)
			content = append(content, Text(call))
		}
		if m.Role == "tool" {
			m.Role, content = "user", slices.Concat(Content{Text("Result:")}, content, Content{Text("Now answer my question.")})
		}
		if last := len(plain) - 1; last >= 0 && plain[last].Role == m.Role { // many templates insist on alternation
			plain[last].Content = append(plain[last].Content, content...)
		} else {
			plain = append(plain, Message{Role: m.Role, Name: m.Name, Content: content})
		}
	}
	return plain
}

func (r *Request) describeTools() (instruction, schema string) {
	lines, choices, definitions := []string{"You can call these functions:"}, []string{}, object{}
	// The schemas are text because their order of properties is that of the answer: the name comes first.
	choice := func(properties, required string) {
		choices = append(choices,
			`{"type":"object","properties":{`+properties+`},"required":[`+required+`],"additionalProperties":false}`)
	}
	for _, t := range r.Tools {
		lines = append(lines, JSON(t.Function))
		parameters := object{"type": "object"}
		given, _ := t.Function.Parameters.(object)
		maps.Copy(parameters, given)
		own, _ := parameters["$defs"].(object) // references start at the root
		maps.Copy(definitions, own)
		choice(`"name":{"const":`+JSON(t.Function.Name)+`},"arguments":`+JSON(parameters), `"name","arguments"`)
	}
	lines = append(lines, `To call one, reply in JSON with its "name" and "arguments".`)
	if r.ToolChoice != "required" {
		answer := `{"type":"string"}`
		if f := r.ResponseFormat; f != nil && f.Type != "text" {
			answer = cmp.Or(string(f.Schema.Schema), `{"type":"object"}`)
		}
		choice(`"answer":`+answer, `"answer"`)
		lines = append(lines, `If you need none, or have the result, reply in JSON with your "answer".`)
	}
	return strings.Join(lines, "\n"), `{"$defs":` + JSON(definitions) + `,"anyOf":[` + strings.Join(choices, ",") + `]}`
}

// parsePrompted replaces the JSON of prompted tools by what it means.
func (r *Result) parsePrompted() {
	var reply struct {
		Name              string
		Arguments, Answer json.RawMessage
	}
	err := json.Unmarshal([]byte(r.Text), &reply)
	if err != nil { // an answer that was cut short is still of use
		err = json.Unmarshal([]byte(r.Text+`"}`), &reply)
	}
	r.Text = ""
	switch {
	case err == nil && reply.Arguments != nil:
		r.Calls = []ToolCall{Call(newCallID(), reply.Name, reply.Arguments)}
	case err == nil && reply.Answer != nil:
		if json.Unmarshal(reply.Answer, &r.Text) != nil {
			r.Text = string(reply.Answer)
		}
	case r.Stop != MaxTokens:
		r.Stop = BadToolUse
	}
}
