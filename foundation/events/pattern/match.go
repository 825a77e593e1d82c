package pattern

import "slices"

// Pattern is a compiled event pattern or filter policy.
//
// Every "$or" multiplies the combinations of fields that can satisfy a pattern. All combinations share one tree of
// paths, and each field records the combinations that it belongs to. One walk of the event evaluates them all.
type Pattern struct {
	root *pathNode
	all  combinations
}

// pathNode is one segment of the paths that a pattern names.
type pathNode struct {
	name     string
	fields   []*field
	children []*pathNode
	// needsValue are the combinations that fail if the event has nothing at or below this path.
	needsValue combinations
}

// combinations is a bit set with one bit for each combination.
type combinations [(maxCombinations + 63) / 64]uint64

func (c *combinations) set(i int) { c[i/64] |= 1 << (i % 64) }

func (c *combinations) add(other *combinations) {
	for i := range c {
		c[i] |= other[i]
	}
}

func (c *combinations) remove(other *combinations) {
	for i := range c {
		c[i] &^= other[i]
	}
}

func (c *combinations) keep(other *combinations) {
	for i := range c {
		c[i] &= other[i]
	}
}

func (c *combinations) empty() bool { return *c == combinations{} }

// outcome is the state of a match.
type outcome struct {
	// alive are the combinations that no field has ruled out.
	alive combinations
	// anchored are the combinations in which a field matched a value, and not only the absence of one.
	anchored combinations
}

// Matches reports whether the event satisfies the pattern. A nil Event matches only SNS's empty policy.
func (p *Pattern) Matches(event *Event) bool {
	if p.Empty() {
		return true
	}
	if event == nil {
		return false
	}
	result := outcome{alive: p.all}
	p.root.matchMembers(&event.root, &result)
	return !result.alive.empty()
}

// Empty reports whether the pattern is SNS's policy {}, which matches every message.
func (p *Pattern) Empty() bool { return len(p.root.children) == 0 }

func (n *pathNode) match(event *eventNode, result *outcome) {
	if event == nil {
		result.alive.remove(&n.needsValue)
		return
	}
	for _, f := range n.fields {
		switch {
		case slices.ContainsFunc(event.values, f.accepts):
			result.anchored.add(&f.usedBy)
		case !f.acceptsAbsent || len(event.values) > 0:
			result.alive.remove(&f.usedBy)
		}
	}
	if len(event.elements) > 0 && len(n.children) > 0 {
		n.matchElements(event, result)
		return
	}
	n.matchMembers(event, result)
}

func (n *pathNode) matchMembers(event *eventNode, result *outcome) {
	for _, child := range n.children {
		child.match(event.members[child.name], result)
		if result.alive.empty() {
			return
		}
	}
}

// matchElements matches the fields below an array of objects. A combination survives if one element satisfies it with
// a value. One that relies only on absent fields must hold in every element.
func (n *pathNode) matchElements(event *eventNode, result *outcome) {
	var inOne combinations
	inAll := result.alive
	try := func(element *eventNode) {
		attempt := outcome{alive: result.alive}
		n.matchMembers(element, &attempt)
		inAll.keep(&attempt.alive)
		attempt.anchored.keep(&attempt.alive)
		inOne.add(&attempt.anchored)
	}
	if len(event.members) > 0 { // dotted keys put an object beside the array
		try(event)
	}
	for _, element := range event.elements {
		if inOne == result.alive {
			break
		}
		try(element)
	}
	result.anchored.add(&inOne)
	inOne.add(&inAll)
	result.alive = inOne
}
