package template

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

func toBool(value any) (result, ok bool) {
	text, _ := Text(value)
	result = strings.EqualFold(text, "true")
	return result, result || strings.EqualFold(text, "false")
}

// condition returns true, false or Unknown. Each condition is evaluated once, however often others refer to it.
func (e *evaluator) condition(reference any) (any, error) {
	name, err := e.template.conditionName(reference)
	if err != nil {
		return nil, err
	}
	if value, ok := e.conditions[name]; ok {
		return value, nil
	}
	if err := e.failed[name]; err != nil {
		return nil, err
	}
	if e.conditionDepth >= maxResources {
		return nil, longChain()
	}
	e.conditionDepth++
	value, err := e.truth(e.template.section("Conditions")[name])
	e.conditionDepth--
	if err != nil {
		e.failed[name] = e.template.lines.locate(err, "Conditions", name)
		return nil, e.failed[name]
	}
	e.conditions[name] = value
	return value, nil
}

// truth evaluates an expression to true, false or Unknown.
func (e *evaluator) truth(expression any) (any, error) {
	if name, ok := asCondition(expression); ok {
		if err := e.budget.spend(0); err != nil {
			return nil, err
		}
		return e.condition(name)
	}
	value, err := e.eval(expression)
	if err != nil || is[Unknown](value) {
		return value, err
	}
	result, ok := toBool(value)
	if !ok {
		return nil, formatError("Conditions can only be boolean operations on parameters and other conditions")
	}
	return result, nil
}

// choose implements Fn::If.
func (e *evaluator) choose(args []any) (any, error) {
	test := e.condition
	if is[map[string]any](args[0]) {
		test = e.truth
	}
	value, err := test(args[0])
	holds, known := value.(bool)
	if err != nil || !known {
		return value, under(err, "0")
	}
	branch := 2
	if holds {
		branch = 1
	}
	value, err = e.eval(args[branch])
	return value, under(err, strconv.Itoa(branch))
}

// logic implements Fn::And, Fn::Or and Fn::Not. One decisive operand gives a result even if others are Unknown.
func (e *evaluator) logic(function string, operands []any) (any, error) {
	decisive := function == "Fn::Or"
	var result any = !decisive
	for i, operand := range operands {
		value, err := e.truth(operand)
		holds, known := value.(bool)
		switch {
		case err != nil:
			return nil, under(err, strconv.Itoa(i))
		case !known:
			result = Unknown{}
		case function == "Fn::Not":
			return !holds, nil
		case holds == decisive:
			return decisive, nil
		}
	}
	return result, nil
}

// equal compares scalars by their text, so 1 equals "1".
func equal(a, b any) bool {
	switch a := a.(type) {
	case []any:
		other, ok := b.([]any)
		return ok && slices.EqualFunc(a, other, equal)
	case map[string]any:
		other, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, other, equal)
	}
	left, _ := Text(a)
	right, _ := Text(b)
	return left == right && !is[[]any](b) && !is[map[string]any](b)
}
