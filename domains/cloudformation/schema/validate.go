package schema

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/template"
)

// Coerce returns a deep copy whose scalars have the schema's types. A value that cannot be converted is kept.
func (t *Type) Coerce(properties map[string]any) map[string]any {
	return t.coerceMembers(t.doc.node, properties)
}

func (t *Type) coerceMembers(n node, members map[string]any) map[string]any {
	out := make(map[string]any, len(members))
	for name, member := range members {
		out[name] = t.coerce(t.member(n, name), member)
	}
	return out
}

func (t *Type) coerce(n node, value any) any {
	switch value := value.(type) {
	case map[string]any:
		return t.coerceMembers(n, value)
	case []any:
		out := make([]any, len(value))
		for i, item := range value {
			out[i] = t.coerce(t.resolve(n.Items), item)
		}
		return out
	case string, bool, json.Number:
		converted, _ := n.convert(value)
		return converted
	}
	return value
}

// convert returns a scalar with the node's type, or the same scalar and false.
func (n node) convert(value any) (any, bool) {
	if n.allows(kindOf(value)) {
		return value, true
	}
	text := fmt.Sprint(value)
	if n.allows("boolean") && (strings.EqualFold(text, "true") || strings.EqualFold(text, "false")) {
		return strings.EqualFold(text, "true"), true
	}
	if number, ok := parseNumber(text); ok {
		if n.allows("number") || n.allows("integer") && !strings.Contains(string(number), ".") {
			return number, true
		}
	}
	if n.allows("string") {
		return text, true
	}
	return value, false
}

// parseNumber returns the canonical form of a decimal number.
func parseNumber(text string) (json.Number, bool) {
	if whole, err := strconv.ParseInt(text, 10, 64); err == nil {
		return json.Number(strconv.FormatInt(whole, 10)), true
	}
	number, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(number) || math.IsInf(number, 0) {
		return "", false
	}
	return json.Number(strconv.FormatFloat(number, 'f', -1, 64)), true
}

func kindOf(value any) string {
	switch value.(type) {
	case map[string]any:
		return "object"
	case []any:
		return "array"
	case string:
		return "string"
	case bool:
		return "boolean"
	}
	return "number"
}

// isDeferred reports whether a value will be replaced before a handler sees it.
func isDeferred(value any) bool {
	_, unknown := value.(template.Unknown)
	text, _ := value.(string)
	return unknown || strings.Contains(text, "{{resolve:")
}

// Validate returns a message for each missing top-level property, unknown member and value of the wrong type. The
// properties need not be coerced. Messages never contain values.
func (t *Type) Validate(properties map[string]any) []string {
	var problems []string
	for _, name := range t.doc.Required {
		if properties[name] == nil {
			problems = append(problems, fmt.Sprintf("#: required key [%s] not found", name))
		}
	}
	return append(problems, t.validate(t.doc.node, "#", properties)...)
}

// memberPath extends a path, and shortens a very long one: it is copied for every value and problem below it.
func memberPath(path, name string) string {
	const limit = 256
	path += "/" + name
	if len(path) > limit {
		return strings.ToValidUTF8(path[:limit], "") + "..."
	}
	return path
}

func (t *Type) validate(n node, path string, value any) []string {
	if value == nil || isDeferred(value) {
		return nil
	}
	if !n.accepts(value) {
		expected := strings.Join(n.Type, " or ")
		return []string{fmt.Sprintf("%s: expected type: %s, found: %s", path, expected, kindOf(value))}
	}
	var problems []string
	switch value := value.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			if _, declared := n.Properties[name]; n.Closed && !declared {
				problem := fmt.Sprintf("%s: extraneous key [%s] is not permitted%s", path, name, n.suggest(name))
				problems = append(problems, problem)
			}
			problems = append(problems, t.validate(t.member(n, name), memberPath(path, name), value[name])...)
		}
	case []any:
		for i, item := range value {
			problems = append(problems, t.validate(t.resolve(n.Items), path+"/"+strconv.Itoa(i), item)...)
		}
	}
	return problems
}

func (n node) accepts(value any) bool {
	kind := kindOf(value)
	if kind == "object" || kind == "array" {
		return n.allows(kind)
	}
	_, ok := n.convert(value)
	return ok || kind == "string" && n.isDocument()
}

// suggest names the member that differs from name only in case or in a plural ending.
func (n node) suggest(name string) string {
	for _, declared := range slices.Sorted(maps.Keys(n.Properties)) {
		if strings.EqualFold(strings.TrimSuffix(declared, "s"), strings.TrimSuffix(name, "s")) {
			return " (did you mean " + declared + "?)"
		}
	}
	return ""
}
