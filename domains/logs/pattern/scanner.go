package pattern

import (
	"fmt"
	"io"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/bounds"
)

const (
	spaces     = " \t\r\n"
	maxRegexps = 2
)

// scanner reads a pattern. After the first error it is at the end.
type scanner struct {
	regexpSize int
	rest       string
	regexps    int
	err        error
	runes      func(text string) io.RuneReader
}

func (s *scanner) fail(expected string) {
	if s.err == nil {
		s.err = fmt.Errorf("expected %s at '%.20s'", expected, s.rest)
	}
	s.rest = ""
}

func (s *scanner) more() bool {
	s.rest = strings.TrimLeft(s.rest, spaces)
	return s.rest != ""
}

func (s *scanner) take(token string) (found bool) {
	if found = s.more() && strings.EqualFold(s.rest[:min(len(token), len(s.rest))], token); found {
		s.rest = s.rest[len(token):]
	}
	return found
}

func (s *scanner) expect(token string) {
	if !s.take(token) {
		s.fail("'" + token + "'")
	}
}

// word reads at least one character, up to a space or one of stops.
func (s *scanner) word(stops string) (word string) {
	s.more()
	end := strings.IndexAny(s.rest+" ", spaces+stops)
	if end == 0 {
		s.fail("a name or value")
	}
	word, s.rest = s.rest[:end], s.rest[end:]
	return word
}

// quoted reads up to the closing quote. A backslash escapes the quote and itself.
func (s *scanner) quoted(quote byte) string {
	var text []byte
	for i := 0; i < len(s.rest); i++ {
		if s.rest[i] == quote {
			s.rest = s.rest[i+1:]
			return string(text)
		}
		if s.rest[i] == '\\' && i+1 < len(s.rest) && (s.rest[i+1] == quote || s.rest[i+1] == '\\') {
			i++
		}
		text = append(text, s.rest[i])
	}
	s.fail("a closing " + string(quote))
	return ""
}

// value is a term, or the right side of a comparison.
type value struct {
	text   string
	regexp *expression
	number *float64
}

func (s *scanner) value(stops string) value {
	switch {
	case s.take(`"`):
		return value{text: s.quoted('"')}
	case s.take("%"):
		return value{regexp: s.regexp()}
	}
	v := value{text: s.word(stops)}
	if n, ok := number(v.text); ok {
		v.number = &n
	}
	return v
}

func (s *scanner) regexp() *expression {
	source, rest, closed := strings.Cut(s.rest, "%")
	compiled, err := bounds.Regexp(source)
	switch s.regexps++; {
	case !closed:
		s.fail("a closing %")
	case err != nil || strings.ContainsAny(source, "()"):
		s.fail("a regular expression without parentheses")
	case s.regexps > maxRegexps:
		s.fail("at most two regular expressions")
	case largeRepeat.MatchString(source):
		s.fail("repeat counts below 100")
	default:
		s.rest = rest
		tree, _ := syntax.Parse(source, syntax.Perl) // it has compiled
		s.regexpSize += ExpandedSize(tree)
	}
	if compiled == nil {
		return nil
	}
	return &expression{compiled: compiled, size: bounds.RegexpSize(source), runes: s.runes}
}

// expression is a regular expression whose long matches can be interrupted.
type expression struct {
	compiled *regexp.Regexp
	size     int
	runes    func(text string) io.RuneReader
}

// quickSize is the size up to which an expression takes about a second for the longest message. Such expressions
// avoid the reader, which is slower.
const quickSize = 100

func (e *expression) match(text []byte) bool {
	if e.size <= quickSize {
		return e.compiled.Match(text)
	}
	return e.matchString(string(text))
}

func (e *expression) matchString(text string) bool {
	if e.size <= quickSize {
		return e.compiled.MatchString(text)
	}
	return e.compiled.MatchReader(e.runes(text))
}

// largeRepeat finds counts that would make a short expression very slow.
var largeRepeat = regexp.MustCompile(`\{(\d*,)?\d{3}`)

// number does not take "inf" or "nan" for one.
func number(text string) (float64, bool) {
	n, err := strconv.ParseFloat(text, 64)
	return n, err == nil && !strings.ContainsAny(text, "nNxX")
}

// comparison reads an operator and a value. test is nil if no operator follows. Every text that passes has part.
func (s *scanner) comparison() (test func(text string) bool, part string) {
	for _, op := range []string{"!=", "<=", ">=", "=", "<", ">"} {
		if !s.take(op) {
			continue
		}
		v := s.value("&|(){}],=<>")
		if op == "=" && v.number == nil {
			part = strings.Trim(v.text, "*")
		}
		if op == "=" || op == "!=" {
			return func(text string) bool { return v.equals(text) == (op == "=") }, part
		}
		if v.number == nil {
			s.fail("a number after " + op)
		}
		return func(text string) bool {
			n, ok := number(text)
			return ok && (n == *v.number && len(op) == 2 || n < *v.number && op[0] == '<' || n > *v.number && op[0] == '>')
		}, ""
	}
	return nil, ""
}

// equals takes a "*" at either end of the value for any text.
func (v value) equals(text string) bool {
	if v.regexp != nil {
		return v.regexp.matchString(text)
	}
	if v.number != nil {
		n, ok := number(text)
		return ok && n == *v.number
	}
	core, anyStart := strings.CutPrefix(v.text, "*")
	core, anyEnd := strings.CutSuffix(core, "*")
	switch {
	case anyStart && anyEnd:
		return strings.Contains(text, core)
	case anyStart:
		return strings.HasSuffix(text, core)
	case anyEnd:
		return strings.HasPrefix(text, core)
	}
	return text == core
}
