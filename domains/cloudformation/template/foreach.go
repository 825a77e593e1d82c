package template

import (
	"maps"
	"regexp"
	"strings"
)

const loopPrefix = "Fn::ForEach::"

var (
	loopVariable    = regexp.MustCompile(`[$&]\{[^{}]+\}`)
	nonAlphanumeric = regexp.MustCompile(`[^A-Za-z0-9]+`)
)

// bindings maps the identifiers of the enclosing loops to their current items.
type bindings map[string]string

// unroll returns a copy of a value with each Fn::ForEach expanded and the identifiers replaced.
func (e *evaluator) unroll(value any, bound bindings) (any, error) {
	// A lower limit than for evaluation: the result must fit in a template.
	if err := e.budget.spend(textSize(value) + 4*valueCost); err != nil {
		return nil, err
	}
	object, ok := value.(map[string]any)
	if !ok {
		return mapChildren(value, func(item any) (any, error) { return e.unroll(item, bound) }, &e.budget)
	}
	if name, ok := object["Ref"].(string); ok && len(object) == 1 {
		if item, ok := bound[name]; ok {
			return e.budget.clone(item)
		}
	}
	result := map[string]any{}
	return result, e.unrollInto(result, object, bound)
}

func (e *evaluator) unrollInto(result, object map[string]any, bound bindings) error {
	return eachChild(object, func(key string, member any) error {
		if strings.HasPrefix(key, loopPrefix) {
			return e.loop(result, member, bound)
		}
		name, err := e.interpolate(key, bound)
		if err != nil {
			return err
		}
		if _, exists := result[name]; exists {
			return evalError("Fn::ForEach produces the duplicate key '%s'", name)
		}
		member, err = e.unroll(member, bound)
		if err != nil {
			return err
		}
		switch key {
		case "Fn::Sub", "Fn::GetAtt", "Ref", "DependsOn", "Condition":
			member, err = e.interpolateArguments(member, bound)
		}
		result[name] = member
		return err
	})
}

func (e *evaluator) loop(result map[string]any, argument any, outer bindings) error {
	args, _ := argument.([]any)
	if len(args) != 3 || !is[string](args[0]) || !is[map[string]any](args[2]) {
		return evalError("Fn::ForEach requires a list of an identifier, a collection and an object")
	}
	identifier, _ := args[0].(string)
	fragment, _ := args[2].(map[string]any)
	if _, taken := outer[identifier]; taken {
		return evalError("an enclosing Fn::ForEach already uses the identifier %s", identifier)
	}
	if len(outer) >= maxLoopDepth {
		return evalError("Fn::ForEach may not be nested more than %d levels deep", maxLoopDepth)
	}
	collection, err := e.unroll(args[1], outer)
	if err == nil {
		collection, err = e.eval(collection)
	}
	if err != nil {
		return under(err, "1")
	}
	items, ok := texts(collection)
	if !ok {
		return under(evalError("the collection of Fn::ForEach must be a list of strings. %s", knownEarly), "1")
	}
	bound := bindings{}
	maps.Copy(bound, outer)
	for _, item := range items {
		if err := e.budget.spend(len(identifier)); err != nil {
			return err
		}
		bound[identifier] = item
		if err := e.unrollInto(result, fragment, bound); err != nil {
			return under(err, "2")
		}
	}
	return nil
}

// interpolateArguments replaces identifiers in a string, or in the strings of a list.
func (e *evaluator) interpolateArguments(value any, bound bindings) (any, error) {
	if list, _ := value.([]any); len(list) == 2 {
		// The variables of Fn::Sub hide identifiers of the same name.
		variables, _ := list[1].(map[string]any)
		bound = maps.Clone(bound)
		maps.DeleteFunc(bound, func(name, _ string) bool { return variables[name] != nil })
	}
	convert := func(item any) (any, error) {
		if text, ok := item.(string); ok {
			return e.interpolate(text, bound)
		}
		return item, nil
	}
	if is[[]any](value) {
		return mapChildren(value, convert, &e.budget)
	}
	return convert(value)
}

// interpolate replaces ${Identifier} with its item, and &{Identifier} with the item's letters and digits.
func (e *evaluator) interpolate(text string, bound bindings) (string, error) {
	if err := e.budget.spend(len(text)); err != nil || len(bound) == 0 || !strings.Contains(text, "{") {
		return text, err
	}
	text = loopVariable.ReplaceAllStringFunc(text, func(variable string) string {
		item, ok := bound[variable[2:len(variable)-1]]
		if !ok || e.budget.spend(len(item)) != nil {
			return variable
		}
		if variable[0] == '&' {
			return nonAlphanumeric.ReplaceAllString(item, "")
		}
		return item
	})
	return text, e.budget.spend(0)
}
