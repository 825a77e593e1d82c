package template

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

var jsonNumber = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?$`)

var yamlBooleans = map[string][]string{
	"true":  {"true", "True", "TRUE", "yes", "Yes", "YES", "on", "On", "ON"},
	"false": {"false", "False", "FALSE", "no", "No", "NO", "off", "Off", "OFF"},
}

// yamlReader converts YAML nodes to values. Each alias becomes a copy, which the budget bounds.
type yamlReader struct {
	budget budget
	// expanding holds the anchors whose aliases are being expanded.
	expanding map[*yaml.Node]bool
}

func decodeYAML(body []byte) (any, position, error) {
	root, err := parseYAML(body)
	if err != nil || root == nil {
		return nil, position{}, err
	}
	reader := yamlReader{budget: entryBudget, expanding: map[*yaml.Node]bool{}}
	return reader.value(root, 0)
}

func (r *yamlReader) value(node *yaml.Node, depth int) (value any, lines position, err error) {
	lines.line = node.Line
	if depth > maxDepth {
		return nil, lines, tooDeep(node.Line)
	}
	if err := r.budget.spend(len(node.Value)); err != nil {
		return nil, lines, onLine(err, node.Line)
	}
	switch node.Kind {
	case yaml.AliasNode:
		return r.alias(node, depth)
	case yaml.MappingNode:
		lines.children = map[string]position{}
		value, err = r.object(node, lines, depth+1)
	case yaml.SequenceNode:
		lines.children = map[string]position{}
		value, err = r.list(node, lines, depth+1)
	default:
		value = yamlScalar(node)
	}
	name, tagged := strings.CutPrefix(node.Tag, "!")
	if err != nil || !tagged || name == "" || name[0] == '!' {
		return value, lines, err
	}
	if strings.HasPrefix(name, "Rain::") {
		const message = "YAML not well-formed: unknown tag %s. Expand the template with `rain pkg` first"
		return nil, lines, onLine(formatError(message, node.Tag), node.Line)
	}
	if name != "Ref" && name != "Condition" {
		name = "Fn::" + name
	}
	if _, ok := signatures[name]; !ok && name != "Fn::Transform" {
		return nil, lines, onLine(formatError("YAML not well-formed: unknown tag %s", node.Tag), node.Line)
	}
	if name == "Fn::GetAtt" && node.Kind == yaml.ScalarNode {
		value = toList(strings.SplitN(node.Value, ".", 2))
	}
	return map[string]any{name: value}, position{line: node.Line, children: map[string]position{name: lines}}, nil
}

func (r *yamlReader) alias(node *yaml.Node, depth int) (any, position, error) {
	if r.expanding[node.Alias] {
		return nil, position{}, formatError("the YAML anchor %q contains itself", node.Value)
	}
	r.expanding[node.Alias] = true
	defer delete(r.expanding, node.Alias)
	value, lines, err := r.value(node.Alias, depth)
	// The anchor was read without an error, so the fault lies with the alias.
	return value, lines, amend(err, func(e *Error) {
		e.Line = node.Line
		e.keys = nil
	})
}

// yamlScalar reads booleans as YAML 1.1 does, like AWS. Dates and numbers keep their text.
func yamlScalar(node *yaml.Node) any {
	typed := node.Tag == "!!bool" || node.Tag == "!!int" || node.Tag == "!!float" || node.Tag == "!!null"
	if node.Style != 0 && !typed {
		return node.Value
	}
	switch {
	case node.Tag == "!!null":
		return nil
	case slices.Contains(yamlBooleans["true"], node.Value):
		return true
	case slices.Contains(yamlBooleans["false"], node.Value):
		return false
	}
	if typed && jsonNumber.MatchString(node.Value) {
		return json.Number(node.Value)
	}
	return node.Value
}

func (r *yamlReader) list(node *yaml.Node, lines position, depth int) (any, error) {
	list := make([]any, len(node.Content))
	for i, item := range node.Content {
		key := strconv.Itoa(i)
		value, child, err := r.value(item, depth)
		if err != nil {
			return nil, under(err, key)
		}
		list[i] = value
		lines.children[key] = child
	}
	return list, nil
}

func (r *yamlReader) object(node *yaml.Node, lines position, depth int) (any, error) {
	object := make(map[string]any, len(node.Content)/2)
	var merges []*yaml.Node
	for i := 0; i+1 < len(node.Content); i += 2 {
		key, member := node.Content[i], node.Content[i+1]
		line := key.Line
		if key.Kind == yaml.AliasNode {
			key = key.Alias
		}
		if key.Kind != yaml.ScalarNode || !strings.HasPrefix(key.Tag, "!!") {
			return nil, onLine(formatError("map keys must be strings. Quote a value that starts with {{"), line)
		}
		if key.Tag == "!!merge" {
			merges = append(merges, member)
			continue
		}
		if first, ok := lines.children[key.Value]; ok {
			return nil, duplicateKey(key.Value, line, first.line)
		}
		r.budget -= budget(len(key.Value))
		value, child, err := r.value(member, depth)
		if err != nil {
			return nil, under(err, key.Value)
		}
		object[key.Value] = value
		lines.children[key.Value] = position{line: line, children: child.children}
	}
	for _, source := range merges {
		if err := r.merge(object, source, lines, depth); err != nil {
			return nil, err
		}
	}
	return object, nil
}

// merge applies a merge key. The object's own members take precedence, and then those of earlier sources.
func (r *yamlReader) merge(object map[string]any, node *yaml.Node, lines position, depth int) error {
	value, valueLines, err := r.value(node, depth)
	if err != nil {
		return under(err, "<<")
	}
	for i, source := range oneOrMany(value) {
		members, ok := source.(map[string]any)
		if !ok {
			return onLine(formatError("the merge key << takes a map or a list of maps"), node.Line)
		}
		sourceLines := valueLines
		if is[[]any](value) {
			sourceLines = valueLines.children[strconv.Itoa(i)]
		}
		for key, member := range members {
			if err := r.budget.spend(0); err != nil {
				return onLine(err, node.Line)
			}
			if _, exists := object[key]; !exists {
				object[key] = member
				lines.children[key] = sourceLines.children[key]
			}
		}
	}
	return nil
}
