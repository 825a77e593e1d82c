package pattern

import (
	"bytes"
	"context"
	"io"
	"slices"

	"github.com/mulgadc/spinifex/foundation/bounds"
)

// Pattern is a parsed filter pattern. The zero value matches everything. It is safe for concurrent use.
type Pattern struct {
	match matcher
	// Every message that matches has all of these texts.
	required [][]byte
	// json is set for a JSON pattern, and fields for a space-delimited one.
	json   func(*document) bool
	fields []fieldTest

	regexpSize int
}

type matcher = func(message []byte) bool

// Parse reads a pattern. Its errors are for users.
func Parse(text string) (Pattern, error) { return ParseContext(context.Background(), text) }

// ParseContext is Parse for a pattern whose large regular expressions stop when ctx ends. From then on its results are
// meaningless, so check ctx after a match.
func ParseContext(ctx context.Context, text string) (Pattern, error) {
	s := &scanner{rest: text, runes: func(text string) io.RuneReader { return bounds.Runes(ctx, text) }}
	var p Pattern
	switch {
	case s.take("{"):
		test := parseJSON(s)
		p.json = test
		p.match = func(message []byte) bool { return test(&document{text: message}) }
	case s.take("["):
		tests := parseFields(s)
		p.fields = tests
		p.match = func(message []byte) bool { return matchFields(tests, string(message), nil) }
	default:
		p = parseTerms(s)
	}
	if s.more() {
		s.fail("the end of the pattern")
	}
	p.regexpSize = s.regexpSize
	return p, s.err
}

// Match reports whether a message matches.
func (p Pattern) Match(message []byte) bool { return p.match == nil || p.match(message) }

// Possible reports whether any part of a text could match. One call can rule out many messages.
func (p Pattern) Possible(text []byte) bool {
	return !slices.ContainsFunc(p.required, func(term []byte) bool { return !bytes.Contains(text, term) })
}

func parseTerms(s *scanner) (p Pattern) {
	var all, optional []matcher
	for s.more() {
		maybe := s.take("?")
		excluded := !maybe && s.take("-")
		v := s.value("")
		term := []byte(v.text)
		has := func(message []byte) bool { return bytes.Contains(message, term) }
		if v.regexp != nil {
			prefix, _ := v.regexp.compiled.LiteralPrefix()
			has, term = v.regexp.match, []byte(prefix)
		}
		switch {
		case maybe:
			optional = append(optional, has)
		case excluded:
			all = append(all, func(message []byte) bool { return !has(message) })
		case v.text != " ": // AWS's way to say "everything"
			all, p.required = append(all, has), append(p.required, term)
		}
	}
	if len(all) > 0 { // AWS ignores optional terms beside others
		p.match = allOf(all)
	} else if len(optional) > 0 {
		p.match = anyOf(optional)
	}
	return p
}

func allOf[T any](tests []func(T) bool) func(T) bool {
	return func(v T) bool { return !slices.ContainsFunc(tests, func(test func(T) bool) bool { return !test(v) }) }
}

func anyOf[T any](tests []func(T) bool) func(T) bool {
	return func(v T) bool { return slices.ContainsFunc(tests, func(test func(T) bool) bool { return test(v) }) }
}

// parseCondition reads comparisons that are joined by &&, || and parentheses.
func parseCondition[T any](s *scanner, comparison func() func(T) bool) func(T) bool {
	var alternatives []func(T) bool
	for or := true; or; or = s.take("||") {
		var factors []func(T) bool
		for and := true; and; and = s.take("&&") {
			if s.take("(") {
				factors = append(factors, parseCondition(s, comparison))
				s.expect(")")
			} else {
				factors = append(factors, comparison())
			}
		}
		alternatives = append(alternatives, allOf(factors))
	}
	return anyOf(alternatives)
}
