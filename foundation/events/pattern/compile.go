package pattern

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Dialect selects the limits that apply to a pattern. The language is the same in all dialects.
type Dialect int

const (
	// EventBridge is for rules. The caller limits the length of the pattern.
	EventBridge Dialect = iota
	// SNSAttributes is for filter policies with the scope MessageAttributes, which cannot nest.
	SNSAttributes
	// SNSBody is for filter policies with the scope MessageBody.
	SNSBody
)

const (
	maxSize         = 256 << 10
	maxCombinations = 1000 // EventBridge's limit for "$or"

	// These limits bound the cost of a match. Only maxDepth is within reach of EventBridge's 4,096 characters.
	maxDepth       = 128
	maxFields      = 1000
	maxComparisons = 2000
)

// Error explains why a pattern is invalid. Where AWS has a message for the case, Reason is that message. EventBridge
// puts "Event pattern is not valid. Reason: " before it, and SNS "Invalid parameter: FilterPolicy: ".
type Error struct {
	Reason string
}

func (e *Error) Error() string { return e.Reason }

func invalid(format string, args ...any) error {
	return &Error{Reason: fmt.Sprintf(format, args...)}
}

// combination is one way to satisfy a pattern: the field that must match at each path.
type combination map[*pathNode]*field

type compiler struct {
	dialect     Dialect
	fields      int
	comparisons int
}

// position is a place in the pattern.
type position struct {
	node  *pathNode
	depth int // in path segments
	level int // in JSON objects, starting at 1
}

// Compile validates a pattern and prepares it for matching. Every error is an [*Error].
func Compile(text string, dialect Dialect) (*Pattern, error) {
	if len(text) > maxSize {
		return nil, invalid("Filter is larger than %d bytes", maxSize)
	}
	doc, err := parseJSON([]byte(text))
	if err != nil {
		return nil, invalid("Invalid JSON: %v", err)
	}
	if doc.kind != kindObject {
		return nil, invalid("Filter is not an object")
	}
	p := &Pattern{root: &pathNode{}}
	if len(doc.items) == 0 && dialect != EventBridge {
		return p, nil
	}
	c := compiler{dialect: dialect}
	all, err := c.object(doc, position{node: p.root, level: 1}, []combination{{}})
	if err != nil {
		return nil, err
	}
	if dialect != EventBridge {
		if err := checkSNSLimits(all); err != nil {
			return nil, err
		}
	}
	for i, one := range all {
		p.all.set(i)
		for node, f := range one {
			if f.usedBy.empty() {
				node.fields = append(node.fields, f)
			}
			f.usedBy.set(i)
		}
	}
	p.root.computeNeedsValue()
	return p, nil
}

// object adds the members of an object to each of the combinations, and returns the resulting combinations.
func (c *compiler) object(doc value, at position, all []combination) ([]combination, error) {
	if len(doc.items) == 0 {
		return nil, invalid("Empty objects are not allowed")
	}
	for _, member := range doc.items {
		var err error
		if isOr(member) {
			all, err = c.or(member, at, all)
		} else {
			all, err = c.member(member, at, all)
		}
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (c *compiler) member(member value, at position, all []combination) ([]combination, error) {
	for name := range strings.SplitSeq(member.key, ".") {
		at.depth++
		if at.depth > maxDepth {
			return nil, invalid("Fields cannot be nested more than %d levels deep", maxDepth)
		}
		at.node = at.node.child(name)
	}
	switch member.kind {
	case kindObject:
		if c.dialect == SNSAttributes {
			return nil, invalid("Filter policy scope MessageAttributes does not support nested filter policy")
		}
		at.level++
		return c.object(member, at, all)
	case kindArray:
		f, err := compileField(member.items)
		if err != nil {
			return nil, err
		}
		f.level = at.level
		c.fields++
		c.comparisons += f.comparisons
		if c.fields > maxFields || c.comparisons > maxComparisons {
			return nil, invalid("Filter is too complex: it can have %d fields and %d match expressions",
				maxFields, maxComparisons)
		}
		for _, one := range all {
			one[at.node] = f
		}
		return all, nil
	}
	return nil, invalid("%q must be an object or an array", member.key)
}

func (c *compiler) or(member value, at position, all []combination) ([]combination, error) {
	if len(member.items) < 2 {
		return nil, invalid("There must have at least 2 Objects in $or relationship.")
	}
	var out []combination
	for _, branch := range member.items {
		if branch.kind != kindObject {
			return nil, invalid("Only JSON object is allowed in array of $or relationship.")
		}
		copies := make([]combination, len(all))
		for i, one := range all {
			copies[i] = maps.Clone(one)
		}
		// Count the branch as a level, so that nested "$or" cannot recurse without limit.
		inner := at
		inner.depth++
		if inner.depth > maxDepth {
			return nil, invalid("Fields cannot be nested more than %d levels deep", maxDepth)
		}
		extended, err := c.object(branch, inner, copies)
		if err != nil {
			return nil, err
		}
		out = append(out, extended...)
		if len(out) > maxCombinations {
			return nil, invalid("Filter is too complex: $or can produce at most %d combinations", maxCombinations)
		}
	}
	return out, nil
}

// reservedNames are the operators, present and planned, that AWS does not allow as field names directly inside "$or".
var reservedNames = []string{
	"exactly", "equals-ignore-case", "prefix", "suffix", "anything-but", "exists", "wildcard", "numeric", "cidr",
	"=", "<", "<=", ">", ">=", "regex", "not-wildcard", "not-equals-ignore-case", "date-after", "date-on-or-after",
	"date-before", "date-on-or-before", "in-date-range", "ip-address-in-range", "ip-address-not-in-range",
}

// isOr distinguishes the operator from an ordinary field named "$or", which lists values and match expressions.
func isOr(member value) bool {
	if member.key != "$or" || member.kind != kindArray {
		return false
	}
	hasObject := false
	for _, branch := range member.items {
		if branch.kind != kindObject {
			continue
		}
		hasObject = true
		for _, item := range branch.items {
			if slices.Contains(reservedNames, item.key) {
				return false
			}
		}
	}
	return hasObject
}

func (n *pathNode) child(name string) *pathNode {
	for _, child := range n.children {
		if child.name == name {
			return child
		}
	}
	child := &pathNode{name: name}
	n.children = append(n.children, child)
	return child
}

func (n *pathNode) computeNeedsValue() {
	for _, f := range n.fields {
		if !f.acceptsAbsent {
			n.needsValue.add(&f.usedBy)
		}
	}
	for _, child := range n.children {
		child.computeNeedsValue()
		n.needsValue.add(&child.needsValue)
	}
}
