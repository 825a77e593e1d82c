package targets

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// maxInput bounds the result of a template, which could otherwise repeat a large event thousands of times.
const maxInput = 1 << 20

// Input derives a target's input from an event. At most one of Constant, Path and Template is set.
type Input struct {
	// Constant replaces the event.
	Constant string `json:"constant,omitzero"`
	// Path selects a part of the event, such as "$.detail".
	Path string `json:"path,omitzero"`
	// Template has placeholders such as <state>. Variables has the path for each.
	Template  string            `json:"template,omitzero"`
	Variables map[string]string `json:"variables,omitzero"`
}

var (
	pathSyntax  = regexp.MustCompile(`^\$(\.[^.\[\]\s]+|\[(\d{1,9}|\*)\])*$`)
	pathStep    = regexp.MustCompile(`\.[^.\[]+|\[[^\]]+\]`)
	placeholder = regexp.MustCompile(`^<([A-Za-z0-9_-]+|aws\.events\.[a-z.-]+)>`)
)

// IsZero reports whether the input is the unchanged event.
func (in Input) IsZero() bool { return in.Constant == "" && in.Path == "" && in.Template == "" }

// Check validates an input. Users may see the error's text.
func (in Input) Check() error {
	if in.Constant != "" && !json.Valid([]byte(in.Constant)) {
		return errors.New("the Input is not valid JSON")
	}
	paths := slices.Sorted(maps.Values(in.Variables))
	if in.Path != "" {
		paths = append(paths, in.Path)
	}
	for _, path := range paths {
		if !pathSyntax.MatchString(path) {
			return fmt.Errorf("the path %q is invalid; use dot notation, such as $.detail.items[0]", path)
		}
	}
	if in.Template == "" {
		return nil
	}
	// An array stands for any value here: unlike a number or a string, it is valid nowhere else, not even as a key.
	sample := func(name string) (json.RawMessage, bool) {
		_, declared := in.Variables[name]
		return json.RawMessage("[]"), declared || predefined(name, &Delivery{Payload: "{}"}) != nil
	}
	_, err := expand(in.Template, sample)
	return err
}

// apply returns the input for a delivery.
func (in Input) apply(ctx context.Context, d *Delivery) (string, error) {
	event := selector{event: d.Payload}
	switch {
	case in.Constant != "":
		return in.Constant, nil
	case in.Path != "":
		if value := event.selectPath(ctx, in.Path); value != nil {
			return string(value), nil
		}
		return "{}", event.err
	case in.Template != "":
		values := map[string]json.RawMessage{}
		input, err := expand(in.Template, func(name string) (json.RawMessage, bool) {
			if value, known := values[name]; known {
				return value, true
			}
			if path, declared := in.Variables[name]; declared {
				values[name] = event.selectPath(ctx, path)
			} else {
				values[name] = predefined(name, d)
			}
			return values[name], true
		})
		return input, cmp.Or(event.err, err)
	}
	return d.Payload, nil
}

// predefined returns the value of one of AWS's variables, or nil for another name.
func predefined(name string, d *Delivery) json.RawMessage {
	switch name {
	case "aws.events.rule-arn":
		return Marshal(d.SourceARN)
	case "aws.events.rule-name":
		return Marshal(d.SourceARN[strings.LastIndex(d.SourceARN, "/")+1:])
	case "aws.events.event.ingestion-time":
		return Marshal(d.Time.UTC().Format("2006-01-02T15:04:05.000Z"))
	case "aws.events.event.json":
		return json.RawMessage(d.Payload)
	case "aws.events.event":
		var fields map[string]json.RawMessage
		_ = json.Unmarshal([]byte(d.Payload), &fields) // an event is an object
		delete(fields, "detail")
		if detailType := fields["detail-type"]; detailType != nil { // only this variable spells it differently
			fields["detailType"] = detailType
			delete(fields, "detail-type")
		}
		return Marshal(fields)
	}
	return nil
}

// expand fills in a template. A template that begins like an object or an array must produce valid JSON; any other is
// text. lookup returns nil for a value that the event lacks, and false for an unknown variable.
func expand(template string, lookup func(name string) (json.RawMessage, bool)) (string, error) {
	return syntax{placeholder: placeholder, isJSON: beginsLikeJSON(template), limit: maxInput}.expand(template, lookup)
}

func beginsLikeJSON(text string) bool {
	trimmed := strings.TrimSpace(text)
	return strings.HasPrefix(trimmed, "{") || strings.HasPrefix(trimmed, "[")
}

// syntax has the differences between the templates of rules and of pipes.
type syntax struct {
	placeholder *regexp.Regexp
	isJSON      bool
	limit       int
}

func (s syntax) expand(template string, lookup func(name string) (json.RawMessage, bool)) (string, error) {
	var out strings.Builder
	quoted, escaped := false, false
	for i := 0; i < len(template); i++ {
		c := template[i]
		var match []string
		if c == '<' {
			match = s.placeholder.FindStringSubmatch(template[i:])
		}
		if match == nil {
			if c == '"' && !escaped {
				quoted = !quoted
			}
			escaped = c == '\\' && !escaped
			out.WriteByte(c)
			continue
		}
		value, known := lookup(match[1])
		if !known {
			return "", fmt.Errorf("the InputTemplate contains the invalid placeholder %s", match[1])
		}
		out.WriteString(render(value, quoted, s.isJSON))
		if out.Len() > s.limit {
			return "", fmt.Errorf("the InputTemplate produces more than %d bytes", s.limit)
		}
		i += len(match[0]) - 1
	}
	if s.isJSON && !json.Valid([]byte(out.String())) {
		return "", errors.New("the InputTemplate does not produce valid JSON")
	}
	return out.String(), nil
}

// render formats a value for its place in a template. Inside quotes it stays escaped, so that an event's text cannot
// add fields to the input.
func render(value json.RawMessage, quoted, isJSON bool) string {
	isString := len(value) > 0 && value[0] == '"'
	switch {
	case quoted && isString:
		return string(value[1 : len(value)-1])
	case quoted: // AWS removes the quotes inside an object or an array, to keep the string valid
		return strings.NewReplacer(`\\`, `\\`, `\"`, `\"`, `"`, "").Replace(string(value))
	case isJSON && value == nil:
		return `""`
	case !isJSON && isString:
		var text string
		_ = json.Unmarshal(value, &text) // it is a string
		return text
	}
	return string(value)
}

// Marshal is json.Marshal that leaves <, > and & as they are. The result is empty if the value cannot be encoded.
func Marshal(value any) json.RawMessage {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value)
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}

// logEvent returns the time and the message for a log group. A template can set both, as on AWS.
func logEvent(d *Delivery, input string) (time.Time, string) {
	var custom struct {
		Timestamp time.Time `json:"timestamp"`
		Message   string    `json:"message"`
	}
	if d.Target.Input.Template == "" || json.Unmarshal([]byte(input), &custom) != nil {
		return d.Time, input
	}
	if custom.Timestamp.IsZero() || custom.Message == "" {
		return d.Time, input
	}
	return custom.Timestamp, custom.Message
}
