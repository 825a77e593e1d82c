package sqs

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
)

// attribute is a message attribute. Value holds the bytes of a binary attribute too.
type attribute struct{ Name, Type, Value string }

func (a attribute) isBinary() bool { return strings.HasPrefix(a.Type, "Binary") }

// content is the part of a message that is encrypted.
type content struct {
	Body string
	// Attributes are sorted by name.
	Attributes  []attribute
	SenderID    string
	TraceHeader string
}

var errDamagedMessage = errors.New("the stored message is damaged")

// size returns the bytes that count towards MaximumMessageSize.
func (c *content) size() int {
	size := len(c.Body)
	for _, a := range c.Attributes {
		size += len(a.Name) + len(a.Type) + len(a.Value)
	}
	return size
}

func appendField(data []byte, field string) []byte {
	return append(binary.AppendUvarint(data, uint64(len(field))), field...)
}

// cutField splits off a field that appendField wrote.
func cutField(data []byte) (field, rest []byte, ok bool) {
	length, n := binary.Uvarint(data)
	if n <= 0 || length > uint64(len(data)-n) {
		return nil, nil, false
	}
	end := n + int(length)
	return data[n:end], data[end:], true
}

// appendTo appends the body, the sender, the trace header and three fields for each attribute, each after its length.
func (c *content) appendTo(data []byte) []byte {
	data = slices.Grow(data, c.size()+len(c.SenderID)+len(c.TraceHeader)+8*(1+len(c.Attributes)))
	data = appendField(data, c.Body)
	data = appendField(data, c.SenderID)
	data = appendField(data, c.TraceHeader)
	for _, a := range c.Attributes {
		data = appendField(data, a.Name)
		data = appendField(data, a.Type)
		data = appendField(data, a.Value)
	}
	return data
}

func decodeContent(data []byte) (*content, error) {
	fields := make([]string, 0, 3)
	for len(data) > 0 {
		field, rest, ok := cutField(data)
		if !ok {
			return nil, errDamagedMessage
		}
		fields = append(fields, string(field))
		data = rest
	}
	if len(fields) == 0 || len(fields)%3 != 0 {
		return nil, errDamagedMessage
	}
	c := &content{Body: fields[0], SenderID: fields[1], TraceHeader: fields[2]}
	for triple := range slices.Chunk(fields[3:], 3) {
		c.Attributes = append(c.Attributes, attribute{Name: triple[0], Type: triple[1], Value: triple[2]})
	}
	return c, nil
}

func md5Hex(data []byte) *string {
	sum := md5.Sum(data)
	return new(hex.EncodeToString(sum[:]))
}

// attributesMD5 returns the digest that SDKs verify, or nil for no attributes. attributes are sorted by name.
func attributesMD5(attributes []attribute) *string {
	if len(attributes) == 0 {
		return nil
	}
	const stringTransport, binaryTransport = 1, 2
	var data []byte
	add := func(text string) {
		data = append(binary.BigEndian.AppendUint32(data, uint32(len(text))), text...)
	}
	for _, a := range attributes {
		add(a.Name)
		add(a.Type)
		if a.isBinary() {
			data = append(data, binaryTransport)
		} else {
			data = append(data, stringTransport)
		}
		add(a.Value)
	}
	return md5Hex(data)
}

// traceHeaderMD5 returns the digest of the system attributes, or nil if the message has none.
func (c *content) traceHeaderMD5() *string {
	if c.TraceHeader == "" {
		return nil
	}
	return attributesMD5([]attribute{{Name: traceHeaderName, Type: "String", Value: c.TraceHeader}})
}

// selectAttributes returns the attributes that a receive asks for: by name, by "prefix.*", or all.
func selectAttributes(attributes []attribute, patterns []string) []attribute {
	var selected []attribute
	for _, a := range attributes {
		matches := func(pattern string) bool {
			prefix, wildcard := strings.CutSuffix(pattern, ".*")
			return pattern == attrAll || pattern == "*" || pattern == a.Name ||
				wildcard && strings.HasPrefix(a.Name, prefix)
		}
		if slices.ContainsFunc(patterns, matches) {
			selected = append(selected, a)
		}
	}
	return selected
}
