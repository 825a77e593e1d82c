package targets

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// selector evaluates paths in one event, which it parses once. After it has set err, it selects nothing.
type selector struct {
	event          string
	root           *jsonNode
	parameterBytes int
	err            error
}

// selectPath returns the value at a valid path, or nil if there is none. A path with a wildcard selects an array.
func (s *selector) selectPath(ctx context.Context, path string) json.RawMessage {
	s.err = cmp.Or(s.err, ctx.Err())
	if s.err != nil {
		return nil
	}
	if s.root == nil {
		s.root = parseEvent([]byte(s.event))
	}
	var steps []step
	wildcard := false
	for _, text := range pathStep.FindAllString(path, -1) {
		name := strings.Trim(text, ".[]")
		index, err := strconv.Atoi(name)
		if err != nil {
			index = -1
		}
		steps = append(steps, step{name: name, index: index})
		wildcard = wildcard || name == "*"
	}
	values := s.root.collect([]json.RawMessage{}, steps)
	if wildcard {
		return Marshal(values)
	}
	if len(values) == 0 {
		return nil
	}
	return values[0]
}

// jsonNode is a value of an event. Its text is a part of the event, not a copy.
type jsonNode struct {
	text     json.RawMessage
	children []*jsonNode
	// names are the sorted names of an object's children.
	names []string
}

func parseEvent(event []byte) *jsonNode {
	root := &jsonNode{}
	if json.Valid(event) { // also bounds the depth
		decoder := json.NewDecoder(bytes.NewReader(event))
		decoder.UseNumber()
		root = parseNode(decoder, event)
	}
	root.text = event
	return root
}

// parseNode reads the next value of an event. The event is valid JSON, so the decoder cannot fail.
func parseNode(decoder *json.Decoder, event []byte) *jsonNode {
	node := &jsonNode{}
	start := decoder.InputOffset()
	switch token, _ := decoder.Token(); token {
	case json.Delim('['):
		for decoder.More() {
			node.children = append(node.children, parseNode(decoder, event))
		}
		_, _ = decoder.Token()
	case json.Delim('{'):
		fields := map[string]*jsonNode{}
		for decoder.More() {
			name, _ := decoder.Token()
			fields[name.(string)] = parseNode(decoder, event)
		}
		_, _ = decoder.Token()
		node.names = slices.Sorted(maps.Keys(fields))
		for _, name := range node.names {
			node.children = append(node.children, fields[name])
		}
	}
	node.text = bytes.TrimLeft(event[start:decoder.InputOffset()], ",: \t\r\n")
	return node
}

// step is a part of a path. Its index is negative unless its name is a number.
type step struct {
	name  string
	index int
}

// collect appends the values that a path selects.
func (n *jsonNode) collect(values []json.RawMessage, path []step) []json.RawMessage {
	if len(path) == 0 {
		return append(values, n.text)
	}
	if path[0].name == "*" {
		for _, child := range n.children {
			values = child.collect(values, path[1:])
		}
		return values
	}
	index := path[0].index
	found := index >= 0 && index < len(n.children)
	if len(n.names) > 0 {
		index, found = slices.BinarySearch(n.names, path[0].name)
	}
	if !found {
		return values
	}
	return n.children[index].collect(values, path[1:])
}
