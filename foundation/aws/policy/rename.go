package policy

import (
	"slices"
	"strconv"
	"strings"
)

// Rename returns a document with other texts for some of the principals of the kind AWS that it names. All else in it stays as it was
// written, and so does a document that cannot be read.
func Rename(document string, to map[string]string) string {
	root, err := readJSON([]byte(document))
	if err != nil {
		return document
	}
	var named []*node
	for _, statement := range within(root, "Statement") {
		for _, principal := range slices.Concat(within(statement, "Principal"), within(statement, "NotPrincipal")) {
			named = append(named, within(principal, "AWS")...)
		}
	}
	slices.SortFunc(named, func(a, b *node) int { return b.offset - a.offset }) // from the end, so that offsets hold
	for _, n := range named {
		if text, ok := to[n.text]; ok && n.kind == 's' {
			document = document[:n.offset] + strconv.Quote(text) + document[closingQuote(document, n.offset):]
		}
	}
	return document
}

// within returns the value of a member, or the values of the list that it is.
func within(n *node, name string) []*node {
	i := slices.IndexFunc(n.members, func(m member) bool { return m.name == name })
	switch {
	case i < 0:
		return nil
	case n.members[i].value.kind == '[':
		return n.members[i].value.items
	}
	return []*node{n.members[i].value}
}

// closingQuote is where the JSON string that begins at an offset ends.
func closingQuote(text string, begin int) int {
	for i := begin + 1; ; i++ {
		next := strings.IndexAny(text[i:], `"\`)
		i += next
		if text[i] == '"' {
			return i + 1
		}
		i++ // over what is escaped
	}
}
