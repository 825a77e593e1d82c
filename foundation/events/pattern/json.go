package pattern

import (
	"encoding/json"
	"strconv"
	"strings"
)

type kind uint8

const (
	kindNull kind = iota
	kindBool
	kindNumber
	kindString
	kindArray
	kindObject
)

// scalar is a JSON value other than an array or an object. Equal values are equal structs.
type scalar struct {
	kind   kind
	text   string // of a string, or "true" or "false"
	number float64
}

// value is a JSON value. Unlike encoding/json's maps, it keeps the order of keys and duplicate keys.
type value struct {
	scalar
	key   string  // set for a member of an object
	items []value // of an array or an object
}

// parseJSON returns the syntax error of encoding/json for invalid input, which also limits the nesting depth.
func parseJSON(data []byte) (value, error) {
	if !json.Valid(data) {
		var discard json.RawMessage
		return value{}, json.Unmarshal(data, &discard)
	}
	s := scanner{text: string(data)}
	return s.value(), nil
}

// scanner reads JSON that is known to be valid.
type scanner struct {
	text string
	pos  int
}

// peek skips white space and separators, and returns the first byte of the next token.
func (s *scanner) peek() byte {
	for {
		switch c := s.text[s.pos]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
			s.pos++
		default:
			return c
		}
	}
}

func (s *scanner) value() value {
	switch s.peek() {
	case '{':
		return s.container(kindObject, '}')
	case '[':
		return s.container(kindArray, ']')
	case '"':
		return value{scalar: scalar{kind: kindString, text: s.quoted()}}
	}
	word := s.text[s.pos:]
	if end := strings.IndexAny(word, ",]} \t\r\n"); end >= 0 {
		word = word[:end]
	}
	s.pos += len(word)
	switch word {
	case "null":
		return value{}
	case "true", "false":
		return value{scalar: scalar{kind: kindBool, text: word}}
	}
	number, _ := strconv.ParseFloat(word, 64) // a number out of range becomes an infinity
	return value{scalar: scalar{kind: kindNumber, number: number}}
}

func (s *scanner) container(k kind, closing byte) value {
	out := value{scalar: scalar{kind: k}}
	s.pos++
	for s.peek() != closing {
		var key string
		if k == kindObject {
			key = s.quoted()
		}
		item := s.value()
		item.key = key
		out.items = append(out.items, item)
	}
	s.pos++
	return out
}

func (s *scanner) quoted() string {
	start := s.pos
	escaped := false
	for s.pos++; s.text[s.pos] != '"'; s.pos++ {
		if s.text[s.pos] == '\\' {
			escaped = true
			s.pos++
		}
	}
	s.pos++
	if !escaped {
		return s.text[start+1 : s.pos-1]
	}
	var text string
	_ = json.Unmarshal([]byte(s.text[start:s.pos]), &text) // the input is valid
	return text
}
