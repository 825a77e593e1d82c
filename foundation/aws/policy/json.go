package policy

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strconv"
	"unicode/utf8"
)

// Bounds of a document; what IAM allows to be stored is less (domains/iam).
const (
	maxDocument = 256 << 10
	maxDepth    = 8
)

// SyntaxError says what is wrong with a document and where.
type SyntaxError struct {
	// Path is the element, such as "Statement[1].Condition.StringEquals"; "" for the whole document.
	Path string
	// Line and Column count from 1.
	Line, Column int
	// Reason says what is wrong and what is allowed.
	Reason string
}

// Error has place and reason in one line.
func (e *SyntaxError) Error() string {
	where := fmt.Sprintf("line %d, column %d", e.Line, e.Column)
	if e.Path != "" {
		where = e.Path + " (" + where + ")"
	}
	return where + ": " + e.Reason
}

// node is a JSON value and where it begins.
type node struct {
	kind    byte // 's' string, 'n' number, 'b' boolean, '0' null, '[' array, '{' object
	text    string
	members []member
	items   []*node
	offset  int
}

type member struct {
	name   string
	offset int
	value  *node
}

// jsonReader reads a document into nodes. Unlike encoding/json it knows where it is and refuses an
// object that has a member twice, of which another reader might see the other one.
type jsonReader struct {
	text []byte
	dec  *json.Decoder
}

func readJSON(text []byte) (*node, error) {
	r := &jsonReader{text: text, dec: json.NewDecoder(bytes.NewReader(text))}
	r.dec.UseNumber()
	switch {
	case len(text) > maxDocument:
		return nil, r.at(0, "", "the document has %d bytes, at most %d are allowed", len(text), maxDocument)
	case !utf8.Valid(text):
		return nil, r.at(0, "", "the document is not valid UTF-8")
	}
	root, err := r.value(0)
	if err != nil {
		return nil, err
	}
	end := int(r.dec.InputOffset())
	if _, err := r.dec.Token(); !errors.Is(err, io.EOF) {
		return nil, r.at(end, "", "unexpected data after the end of the document")
	}
	return root, nil
}

// at makes the error for an offset.
func (r *jsonReader) at(offset int, path, format string, args ...any) *SyntaxError {
	offset = max(0, min(offset, len(r.text)))
	before := r.text[:offset]
	return &SyntaxError{
		Path: path, Line: bytes.Count(before, []byte("\n")) + 1,
		Column: utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]) + 1, Reason: fmt.Sprintf(format, args...),
	}
}

// begin is where the next token begins.
func (r *jsonReader) begin() int {
	i := int(r.dec.InputOffset())
	for i < len(r.text) && bytes.IndexByte([]byte(" \t\r\n,:"), r.text[i]) >= 0 {
		i++
	}
	return i
}

func (r *jsonReader) token() (json.Token, int, error) {
	offset := r.begin()
	token, err := r.dec.Token()
	if err == nil {
		return token, offset, nil
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok && !r.truncated() {
		return nil, 0, r.at(int(syntax.Offset)-1, "", "the document is not valid JSON")
	}
	return nil, 0, r.at(len(r.text), "", "the document is truncated")
}

// truncated reports whether the text is the start of a valid document.
func (r *jsonReader) truncated() bool {
	_, err := jsontext.NewDecoder(bytes.NewReader(r.text), jsontext.AllowDuplicateNames(true)).ReadValue()
	return errors.Is(err, io.ErrUnexpectedEOF)
}

func (r *jsonReader) value(depth int) (*node, error) {
	token, offset, err := r.token()
	if err != nil {
		return nil, err
	}
	n := &node{offset: offset}
	switch t := token.(type) {
	case string:
		n.kind, n.text = 's', t
	case json.Number:
		n.kind, n.text = 'n', t.String()
	case bool:
		n.kind, n.text = 'b', strconv.FormatBool(t)
	case nil:
		n.kind = '0'
	case json.Delim:
		if depth == maxDepth {
			return nil, r.at(offset, "", "the document is nested more than %d deep", maxDepth)
		}
		n.kind = byte(t)
		if t == '[' {
			err = r.array(n, depth)
		} else {
			err = r.object(n, depth)
		}
	}
	return n, err
}

func (r *jsonReader) array(n *node, depth int) error {
	for r.dec.More() {
		item, err := r.value(depth + 1)
		if err != nil {
			return err
		}
		n.items = append(n.items, item)
	}
	_, _, err := r.token()
	return err
}

func (r *jsonReader) object(n *node, depth int) error {
	seen := map[string]bool{}
	for r.dec.More() {
		token, offset, err := r.token()
		if err != nil {
			return err
		}
		name, ok := token.(string)
		if !ok {
			return r.at(offset, "", "the document is not valid JSON")
		}
		if seen[name] {
			return r.at(offset, name, "duplicate element")
		}
		seen[name] = true
		value, err := r.value(depth + 1)
		if err != nil {
			return err
		}
		n.members = append(n.members, member{name, offset, value})
	}
	_, _, err := r.token()
	return err
}
