package pattern

import (
	"strings"
	"unicode/utf8"
)

// wildcard is the literal text before, between and after the stars of a wildcard expression.
type wildcard []string

func parseWildcard(text string) (wildcard, error) {
	var parts wildcard
	var part strings.Builder
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '*':
			if i+1 < len(text) && text[i+1] == '*' {
				return nil, invalid("Consecutive wildcard characters at pos %d", i+1)
			}
			parts = append(parts, part.String())
			part.Reset()
		case '\\':
			i++
			if i == len(text) || (text[i] != '*' && text[i] != '\\') {
				return nil, invalid("Invalid escape character at pos %d", i)
			}
			part.WriteByte(text[i])
		default:
			part.WriteByte(text[i])
		}
	}
	return append(parts, part.String()), nil
}

// matches takes the first occurrence of each part, which leaves the most text for the rest and needs no backtracking.
func (w wildcard) matches(s string) bool {
	if len(w) == 1 {
		return s == w[0]
	}
	s, ok := strings.CutPrefix(s, w[0])
	if !ok {
		return false
	}
	s, ok = strings.CutSuffix(s, w[len(w)-1])
	if !ok {
		return false
	}
	for _, part := range w[1 : len(w)-1] {
		_, s, ok = strings.Cut(s, part)
		if !ok {
			return false
		}
	}
	return true
}

// hasPrefixFold counts runes, because the two cases of a letter can differ in their length in bytes.
func hasPrefixFold(s, prefix string) bool {
	end := 0
	for range prefix {
		if end == len(s) {
			return false
		}
		_, size := utf8.DecodeRuneInString(s[end:])
		end += size
	}
	return strings.EqualFold(s[:end], prefix)
}

func hasSuffixFold(s, suffix string) bool {
	start := len(s)
	for range suffix {
		if start == 0 {
			return false
		}
		_, size := utf8.DecodeLastRuneInString(s[:start])
		start -= size
	}
	return strings.EqualFold(s[start:], suffix)
}
