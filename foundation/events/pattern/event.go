package pattern

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// maxDottedNodes bounds the memory of an event, because every dot in a key can cost a node and a map.
const maxDottedNodes = 1 << 15

// Event is a JSON object, or a set of message attributes, prepared for matching.
type Event struct {
	root eventNode
	// dottedNodes counts the nodes that dots in keys have created.
	dottedNodes int
}

// eventNode holds everything that an event has at one path, within one element of each enclosing array.
type eventNode struct {
	values []scalar
	// members are the fields of the object at this path.
	members map[string]*eventNode
	// elements are the objects in the array at this path. Only their members are set.
	elements []*eventNode
}

// ParseEvent prepares a JSON object for matching. It returns a nil Event and an error for any other input,
// and for an object with tens of thousands of dots in its keys.
func ParseEvent(data []byte) (*Event, error) {
	doc, err := parseJSON(data)
	if err != nil {
		return nil, fmt.Errorf("the event is not valid JSON: %w", err)
	}
	if doc.kind != kindObject {
		return nil, errors.New("the event is not a JSON object")
	}
	event := &Event{}
	event.add(&event.root, doc)
	if event.dottedNodes > maxDottedNodes {
		return nil, fmt.Errorf("the keys of the event contain more than %d dots", maxDottedNodes)
	}
	return event, nil
}

// Attribute is an SNS message attribute.
type Attribute struct {
	// DataType is String, String.Array, Number or Binary, optionally followed by a custom suffix such as ".float".
	DataType string
	// Value is the attribute's StringValue.
	Value string
}

// FromAttributes prepares SNS message attributes for matching. Binary attributes and malformed values are ignored.
// Without attributes it returns nil: as in SNS, such a message does not even match {"exists": false}.
func FromAttributes(attributes map[string]Attribute) *Event {
	if len(attributes) == 0 {
		return nil
	}
	event := &Event{}
	for name, attribute := range attributes {
		if v, ok := attribute.parse(); ok {
			event.add(event.member(&event.root, name), v)
		}
	}
	return event
}

func (a Attribute) parse() (value, bool) {
	base, _, _ := strings.Cut(a.DataType, ".")
	switch {
	case a.DataType == "String.Array":
		list, err := parseJSON([]byte(a.Value))
		return list, err == nil && list.kind == kindArray
	case base == "String":
		return value{scalar: scalar{kind: kindString, text: a.Value}}, true
	case base == "Number":
		number, err := strconv.ParseFloat(strings.TrimSpace(a.Value), 64)
		return value{scalar: scalar{kind: kindNumber, number: number}}, err == nil
	}
	return value{}, false
}

func (e *Event) add(n *eventNode, v value) {
	switch v.kind {
	case kindObject:
		for _, item := range v.items {
			e.add(e.member(n, item.key), item)
		}
	case kindArray:
		for _, item := range v.items {
			if item.kind != kindObject {
				e.add(n, item)
			} else if len(item.items) > 0 {
				element := &eventNode{}
				e.add(element, item)
				n.elements = append(n.elements, element)
			}
		}
	default:
		n.values = append(n.values, v.scalar)
	}
}

// member returns the node for a key, which may contain dots, and creates it if necessary.
func (e *Event) member(n *eventNode, key string) *eventNode {
	// No pattern reaches below maxDepth, so the rest of a longer key stays in one piece.
	for depth := 0; ; depth++ {
		name, rest, more := key, "", false
		if depth < maxDepth && e.dottedNodes <= maxDottedNodes {
			name, rest, more = strings.Cut(key, ".")
		}
		child := n.members[name]
		if child == nil {
			if n.members == nil {
				n.members = map[string]*eventNode{}
			}
			child = &eventNode{}
			n.members[name] = child
			if more {
				e.dottedNodes++
			}
		}
		if !more {
			return child
		}
		n = child
		key = rest
	}
}
