package schema

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Difference is a drifted property. Path looks like "/Tags/0/Value", and Kind is ADD, REMOVE or NOT_EQUAL.
type Difference struct{ Path, Expected, Actual, Kind string }

// Differences compares the properties that expected sets and that actual has a key for. It ignores write-only
// properties, dynamic references, and the order of tags and of unordered lists. An extra member counts in a document or
// a map, but not in a structure, where it is a default of the service.
func (t *Type) Differences(expected, actual map[string]any) []Difference {
	expected = t.Coerce(expected)
	maps.DeleteFunc(expected, func(name string, _ any) bool {
		_, readable := actual[name]
		return !readable
	})
	return t.compare(place{node: t.doc.node}, expected, t.Coerce(actual))
}

// place locates a value. pattern is path with "*" for the indexes.
type place struct {
	node          node
	path, pattern string
	inDocument    bool
}

func (t *Type) compare(at place, expected, actual any) []Difference {
	writeOnly := slices.Contains(t.doc.WriteOnlyProperties, strings.TrimPrefix(at.pattern, "/"))
	if writeOnly || expected == nil || isDeferred(expected) {
		return nil
	}
	if at.node.isDocument() {
		at.inDocument = at.inDocument || at.node.Properties == nil
		expected = normalizeDocument(expected)
		actual = normalizeDocument(actual)
	}
	if actual == nil {
		// Services omit what is empty or switched off.
		if slices.Contains([]string{"", "[]", "{}", "false"}, encode(expected)) {
			return nil
		}
		return difference(at, expected, nil, "REMOVE")
	}
	switch expected := expected.(type) {
	case map[string]any:
		if members, ok := actual.(map[string]any); ok {
			return t.compareMembers(at, expected, members)
		}
	case []any:
		if items, ok := actual.([]any); ok {
			return t.compareItems(at, expected, items)
		}
	}
	if scalarText(expected) == scalarText(actual) {
		return nil
	}
	return difference(at, expected, actual, "NOT_EQUAL")
}

func (t *Type) compareMembers(at place, expected, actual map[string]any) []Difference {
	var found []Difference
	for _, name := range slices.Sorted(maps.Keys(expected)) {
		member := place{t.member(at.node, name), at.path + "/" + name, at.pattern + "/" + name, at.inDocument}
		found = append(found, t.compare(member, expected[name], actual[name])...)
	}
	if !at.inDocument && at.node.Values == nil {
		return found
	}
	for _, name := range slices.Sorted(maps.Keys(actual)) {
		if _, declared := expected[name]; !declared && actual[name] != nil {
			found = append(found, difference(place{path: at.path + "/" + name}, nil, actual[name], "ADD")...)
		}
	}
	return found
}

func (t *Type) compareItems(at place, expected, actual []any) []Difference {
	item := func(i int) place {
		return place{t.resolve(at.node.Items), at.path + "/" + strconv.Itoa(i), at.pattern + "/*", at.inDocument}
	}
	matched := make([]bool, len(expected))
	if at.node.Unordered || strings.HasSuffix(at.path, "Tags") {
		actual = slices.Clone(actual)
		for _, i := range longestFirst(expected) {
			here := item(i)
			j := slices.IndexFunc(actual, func(other any) bool { return t.compare(here, expected[i], other) == nil })
			if j >= 0 {
				matched[i] = true
				actual = slices.Delete(actual, j, j+1)
			}
		}
	}
	var found []Difference
	for i, wanted := range expected {
		switch {
		case matched[i]:
		case len(actual) == 0:
			found = append(found, difference(item(i), wanted, nil, "REMOVE")...)
		default:
			found = append(found, t.compare(item(i), wanted, actual[0])...)
			actual = actual[1:]
		}
	}
	for i, extra := range actual {
		found = append(found, difference(item(len(expected)+i), nil, extra, "ADD")...)
	}
	return found
}

// longestFirst orders the indexes of items so that a general item does not take the match of a more specific one.
func longestFirst(items []any) []int {
	order := make([]int, len(items))
	sizes := make([]int, len(items))
	for i, item := range items {
		order[i] = i
		if !isDeferred(item) {
			sizes[i] = len(encode(item))
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return sizes[b] - sizes[a] })
	return order
}

// normalizeDocument parses JSON text, and unwraps a list of one item, which means the same in a policy.
func normalizeDocument(value any) any {
	if items, ok := value.([]any); ok && len(items) == 1 {
		return items[0]
	}
	text, _ := value.(string)
	if !strings.HasPrefix(strings.TrimSpace(text), "{") || !json.Valid([]byte(text)) {
		return value
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var parsed any
	if decoder.Decode(&parsed) != nil {
		return value
	}
	return parsed
}

func scalarText(value any) string {
	if number, ok := value.(json.Number); ok {
		if canonical, ok := parseNumber(string(number)); ok {
			return string(canonical)
		}
	}
	return encode(value)
}

func difference(at place, expected, actual any, kind string) []Difference {
	return []Difference{{Path: at.path, Expected: encode(expected), Actual: encode(actual), Kind: kind}}
}
